package sequences

import (
	"flag"
	"fmt"
	"testing"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// These flags select the sequences that Test runs. With the defaults, all tests together take a few seconds.
var (
	count    = flag.Uint64("sequences", 0, "number of random command sequences per test (0 uses the test's default)")
	first    = flag.Uint64("sequences.from", 0, "seed of the first sequence")
	length   = flag.Int("sequences.length", 200, "number of commands per sequence")
	failures = flag.Int("sequences.failures", 1, "stop a test after this many differences")
)

// Test runs sequences on a redis-server and on the given Troupe nodes, alternating between RESP2 and RESP3. It runs
// defaultCount sequences unless the -sequences flag is set.
func Test(t testing.TB, redis string, troupe []string, defaultCount uint64) {
	t.Helper()
	TestWith(t, redis, troupe, defaultCount, func(Sequence) func() { return func() {} })
}

// TestWith runs sequences as Test does, with hooks. It calls before ahead of each sequence. If the sequence passes, it
// calls the function that before returned, while both servers still hold the sequence's keys.
func TestWith(t testing.TB, redis string, troupe []string, defaultCount uint64, before func(Sequence) (after func())) {
	t.Helper()
	grammar, err := ReadGrammar(troupe[0])
	if err != nil {
		t.Fatal(err)
	}
	payloads, err := makePayloads(redis)
	if err != nil {
		t.Fatal(err)
	}
	comparers := map[int]*Comparer{}
	comparer := func(resp int) *Comparer {
		if cmp := comparers[resp]; cmp != nil && cmp.err() == nil {
			return cmp
		}
		cmp, err := NewComparer(redis, troupe, resp)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cmp.Close)
		comparers[resp] = cmp
		return cmp
	}
	if *count > 0 {
		defaultCount = *count
	}
	found := 0
	for seed := *first; seed < *first+defaultCount; seed++ {
		resp := 2 + int(seed%2)
		seq := Generate(grammar, payloads, seed, *length, len(troupe))
		after := before(seq)
		d, err := comparer(resp).Run(seq)
		if d == nil && err == nil {
			after()
			continue
		}
		if d == nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		seq, d = comparer(resp).Shrink(seq, d)
		t.Errorf("RESP%d, %d nodes\n%s", resp, len(troupe), Report(seq, d))
		if found++; found >= *failures {
			return
		}
	}
}

// makePayloads uses a redis-server to build RESTORE payloads: small and large values of all types, and corrupt ones.
func makePayloads(addr string) ([]string, error) {
	c, err := client.Dial(addr, replyTimeout)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	withManyElements := func(args ...string) []string {
		for i := range 600 {
			args = append(args, fmt.Sprint(i))
		}
		return args
	}
	var out []string
	for i, create := range [][]string{
		{"SET", "k", "12"}, {"SET", "k", "text"}, {"RPUSH", "k", "a", "1"}, withManyElements("RPUSH", "k"),
		{"SADD", "k", "1", "2"}, {"SADD", "k", "a"},
		withManyElements("SADD", "k"), {"HSET", "k", "a", "1"}, withManyElements("HSET", "k"),
		{"ZADD", "k", "1", "a", "2", "b"}, withManyElements("ZADD", "k"),
		{"PFADD", "k", "a", "b"}, {"XADD", "k", "1-1", "a", "1"},
	} {
		if _, err := c.Do(replyTimeout, create...); err != nil {
			return nil, err
		}
		v, err := c.Do(replyTimeout, "DUMP", "k")
		if err != nil || len(v.Text) == 0 {
			return nil, fmt.Errorf("DUMP after %s: %s %w", create[0], v.Format(), err)
		}
		out = append(out, string(v.Text))
		if i == 0 {
			damaged := []byte(v.Text)
			damaged[1] ^= 1
			out = append(out, string(damaged), "", "abc")
		}
		if _, err := c.Do(replyTimeout, "DEL", "k"); err != nil {
			return nil, err
		}
	}
	return out, nil
}
