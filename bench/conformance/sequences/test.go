package sequences

import (
	"flag"
	"fmt"
	"testing"

	"github.com/troupedb/troupe/gateway/client"
)

// Which sequences Test runs. Those of all tests together take seconds unless more are asked for.
var (
	count    = flag.Uint64("sequences", 0, "how many random sequences of commands each test runs; 0: a few")
	first    = flag.Uint64("sequences.from", 0, "seed of the first of them")
	length   = flag.Int("sequences.length", 200, "commands in each of them")
	failures = flag.Int("sequences.failures", 1, "after how many differences a test of them ends")
)

// Test runs sequences on a redis-server and the nodes of a Troupe, in both protocols: as many as the flags say, or else few.
func Test(t testing.TB, redis string, troupe []string, few uint64) {
	t.Helper()
	TestWith(t, redis, troupe, few, func(Sequence) func() { return func() {} })
}

// TestWith is Test that calls before for each sequence, and its result while both servers have the sequence's keys.
func TestWith(t testing.TB, redis string, troupe []string, few uint64, before func(Sequence) (after func())) {
	t.Helper()
	grammar, err := ReadGrammar(redis)
	if err != nil {
		t.Fatal(err)
	}
	payloads, err := makePayloads(redis)
	if err != nil {
		t.Fatal(err)
	}
	matches := map[int]*Match{}
	match := func(resp int) *Match {
		if m := matches[resp]; m != nil && m.err() == nil {
			return m
		}
		m, err := NewMatch(redis, troupe, resp)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(m.Close)
		matches[resp] = m
		return m
	}
	if *count > 0 {
		few = *count
	}
	found := 0
	for seed := *first; seed < *first+few; seed++ {
		resp := 2 + int(seed%2)
		seq := Make(grammar, payloads, seed, *length, len(troupe))
		after := before(seq)
		d, err := match(resp).Run(seq)
		if d == nil && err == nil {
			after()
			continue
		}
		if d == nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		seq, d = match(resp).Shrink(seq, d)
		t.Errorf("RESP%d, %d nodes\n%s", resp, len(troupe), Report(seq, d))
		if found++; found >= *failures {
			return
		}
	}
}

// makePayloads asks a redis-server for what RESTORE is given: values of all types, small and large, and damaged ones.
func makePayloads(addr string) ([]string, error) {
	c, err := client.Dial(addr, replyLimit)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	many := func(words ...string) []string {
		for i := range 600 {
			words = append(words, fmt.Sprint(i))
		}
		return words
	}
	var out []string
	for i, make := range [][]string{
		{"SET", "k", "12"}, {"SET", "k", "text"}, {"RPUSH", "k", "a", "1"}, many("RPUSH", "k"), {"SADD", "k", "1", "2"}, {"SADD", "k", "a"},
		many("SADD", "k"), {"HSET", "k", "a", "1"}, many("HSET", "k"), {"ZADD", "k", "1", "a", "2", "b"}, many("ZADD", "k"),
		{"PFADD", "k", "a", "b"}, {"XADD", "k", "1-1", "a", "1"},
	} {
		if _, err := c.Do(replyLimit, make...); err != nil {
			return nil, err
		}
		v, err := c.Do(replyLimit, "DUMP", "k")
		if err != nil || len(v.Text) == 0 {
			return nil, fmt.Errorf("DUMP after %s: %s %w", make[0], v.Format(), err)
		}
		out = append(out, string(v.Text))
		if i == 0 {
			damaged := []byte(v.Text)
			damaged[1] ^= 1
			out = append(out, string(damaged), "", "abc")
		}
		if _, err := c.Do(replyLimit, "DEL", "k"); err != nil {
			return nil, err
		}
	}
	return out, nil
}
