package shard_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"pgregory.net/rapid"
)

// doMany runs a command line extended with n groups of generated arguments.
func doMany(h *enginetest.Harness, line string, n int, arg func(i int) string) {
	args := strings.Fields(line)
	for i := range n {
		args = append(args, strings.Fields(arg(i))...)
	}
	h.DoArgs(args...)
}

// TestSmallCollectionsAreSmall verifies that a small collection uses no Go heap, and that its arena memory exceeds the
// size of Redis's encoding by at most an eighth.
func TestSmallCollectionsAreSmall(t *testing.T) {
	const keys = 200
	for _, c := range []struct {
		line  string
		n     int
		word  func(i int) string
		bytes int // size of the elements in a listpack or intset
	}{
		{"HSET hash:%d", 10, func(i int) string { return fmt.Sprintf("field:%d value:%d", i, i) }, 180},
		{"SADD set:%d", 50, func(i int) string { return fmt.Sprint(70000 + i) }, 200},
		{"RPUSH list:%d", 100, func(i int) string { return fmt.Sprintf("element:%02d", i) }, 1200},
		{"LPUSH list:%d", 100, func(i int) string { return fmt.Sprintf("element:%02d", i) }, 1200},
		{"ZADD zset:%d", 128, func(i int) string { return fmt.Sprintf("%d member:%03d", 1000+i, i) }, 128 * 16},
	} {
		for _, oneAtATime := range []bool{false, true} {
			h := enginetest.New(t, shard.Commands())
			for key := range keys {
				line := fmt.Sprintf(c.line, key)
				if !oneAtATime {
					doMany(h, line, c.n, c.word)
					continue
				}
				for i := range c.n {
					h.Do(line + " " + c.word(i))
				}
			}
			ks := h.Engine.KS
			if got, limit := int(ks.Arena.Used())/keys, (c.bytes+40)*9/8; got > limit {
				t.Errorf("%s (one element at a time: %v): %d bytes per key, want at most %d",
					c.line, oneAtATime, got, limit)
			}
			if o := ks.Object(h.Record(strings.Fields(fmt.Sprintf(c.line, 7))[1])); o != nil {
				t.Errorf("%s: stored as an object on the Go heap", c.line)
			}
			ks.Flush(0)
			for ks.HasGarbage() {
				ks.Collect(1000)
			}
			if ks.Arena.Used() != 0 || ks.Arena.Resident() != 0 {
				t.Errorf("%s: %d bytes still used and %d resident after a flush",
					c.line, ks.Arena.Used(), ks.Arena.Resident())
			}
		}
	}
}

// TestCollectionsDoNotLeak runs random commands on all types and rolls some of them back. The commands make values
// outgrow their small encodings and replace each other. No memory may remain once all keys are gone.
func TestCollectionsDoNotLeak(t *testing.T) {
	outer := t
	rapid.Check(t, func(t *rapid.T) {
		h := enginetest.New(outer, shard.Commands())
		h.Config.HashMaxEntries, h.Config.SetMaxIntset, h.Config.ZSetMaxEntries, h.Config.ListMaxSize = 5, 5, 5, 9
		lines := []string{
			"HSET %s %s %s", "HDEL %s %s %s", "SADD %s %s %s", "SREM %s %s %s", "RPUSH %s %s %s", "LPUSH %s %s %s",
			"LPOP %s",
			"LREM %s 0 %s", "LSET %s 0 %s", "LTRIM %s 1 3", "ZADD %s 1 %s 2 %s", "ZREM %s %s %s", "SET %s %s",
			"~drop %s del",
			"PEXPIRE %s 100000", "PERSIST %s", "SPOP %s 2", "ZPOPMIN %s", "HINCRBY %s %s 7",
		}
		word := rapid.SampledFrom([]string{
			"a", "b", "1", "-70000", "9000000000", "c", strings.Repeat("w", 70), strings.Repeat("x", 5000),
		})
		run := func(n int) {
			for range n {
				args := strings.Fields(rapid.SampledFrom(lines).Draw(t, "line"))
				for i := range args {
					if args[i] == "%s" {
						args[i] = word.Draw(t, "word")
						if i == 1 {
							args[i] = rapid.SampledFrom([]string{"k", "l"}).Draw(t, "key")
						}
					}
				}
				h.DoArgs(args...)
			}
		}
		ks := h.Engine.KS
		for range rapid.IntRange(1, 4).Draw(t, "rounds") {
			run(rapid.IntRange(0, 15).Draw(t, "commands"))
			before := h.Snapshot()
			h.Journal = new(keyspace.Journal)
			run(rapid.IntRange(0, 15).Draw(t, "undone"))
			ks.Rollback(h.Journal)
			h.Journal = nil
			if got := h.Snapshot(); got != before {
				t.Fatalf("after rollback\n%.3000s\nbefore\n%.3000s", got, before)
			}
		}
		ks.Flush(0)
		for ks.HasGarbage() {
			ks.Collect(1000)
		}
		if ks.Arena.Used() != 0 || ks.Arena.Resident() != 0 {
			t.Fatalf("%d bytes still used and %d resident after a flush", ks.Arena.Used(), ks.Arena.Resident())
		}
	})
}
