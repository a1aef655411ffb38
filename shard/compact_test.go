package shard_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

// tickUntilIdle lets enough time pass for a compaction, and reports whether one ran.
func tickUntilIdle(h *enginetest.Harness) (compacted bool) {
	for range 2 {
		for h.Now += keyspace.CompactionDelay; h.Engine.Tick(h.Now); {
			compacted = compacted || h.Engine.KS.Compacting()
		}
	}
	return compacted
}

func shapeNamed(name string) shape {
	return shapes[slices.IndexFunc(shapes, func(s shape) bool { return s.name == name })]
}

// newHalfDeletedShard fills a shard with interleaved values of the given shape, and deletes half of them.
func newHalfDeletedShard(t *testing.T, s shape) *enginetest.Harness {
	h := enginetest.New(t, shard.Commands())
	h.Config.Notify = 0
	var keys []string
	for i := 0; h.Engine.KS.Arena.Used() < 3<<20; i++ {
		if s.writesPerKey > 0 || i < 2 {
			keys = append(keys, fmt.Sprint("key", i))
		}
		for _, command := range s.write(keys[i%len(keys)], i, s.maxSize) {
			h.DoArgs(command...)
		}
	}
	for i := 0; i < len(keys); i += 2 {
		h.DoArgs("~del", keys[i])
	}
	return h
}

func TestCompactionReleasesPages(t *testing.T) {
	for _, name := range []string{
		"volatile strings", "packed hashes", "one hash", "one sorted set", "many rank trees", "one stream",
	} {
		t.Run(name, func(t *testing.T) {
			h := newHalfDeletedShard(t, shapeNamed(name))
			arena, want := h.Engine.KS.Arena, dump(h)
			if !tickUntilIdle(h) || arena.Unused() > arena.Used()/5 {
				t.Errorf("%d bytes are unused next to %d bytes of records", arena.Unused(), arena.Used())
			}
			if got := dump(h); got != want {
				t.Fatalf("compaction changed:\n%s", diff(got, want))
			}
			if tickUntilIdle(h) {
				t.Error("an idle shard was compacted again")
			}
		})
	}
}

func TestCompactionAfterNarrowing(t *testing.T) {
	h := newHalfDeletedShard(t, shapeNamed("volatile strings"))
	ks := h.Engine.KS
	forceCompaction(t, ks, h.Now)
	for range 16 { // The cursor advances into the slots that are about to be dropped.
		ks.Compact(h.Now)
	}
	ks.Narrow(slot.Count / 2)
	want := dump(h)
	tickUntilIdle(h)
	if ks.Arena.Unused() > 128<<10 || dump(h) != want {
		t.Fatalf("%d bytes are unused, and compaction changed:\n%s", ks.Arena.Unused(), diff(dump(h), want))
	}
	h.Now += 1000_000
	tickUntilIdle(h)
	if ks.Arena.Used() != 0 {
		t.Errorf("%d bytes remain after all keys have expired", ks.Arena.Used())
	}
}

func TestCompactionShrinksTables(t *testing.T) {
	const keys = 40_000
	h := enginetest.New(t, shard.Commands())
	for i := range keys {
		h.DoArgs("SET", fmt.Sprint("{a}", i), "v", "EX", "1000")
	}
	tickUntilIdle(h)
	for i := range keys * 2 / 3 { // This empties whole pages, so only the tables waste memory.
		h.DoArgs("~del", fmt.Sprint("{a}", i))
	}
	tableBytes := func() int64 { return h.Engine.KS.Arena.Footprint() - h.Engine.KS.Arena.Used() }
	before := tableBytes()
	tickUntilIdle(h)
	if tableBytes() > before*6/10 {
		t.Errorf("the tables went from %d to %d bytes", before, tableBytes())
	}
}

func TestSteadyChurnIsNotCompacted(t *testing.T) {
	const keys = 10_000
	h, random := enginetest.New(t, shard.Commands()), rand.New(rand.NewPCG(1, 2))
	for i := range 6 * keys {
		h.DoArgs("~del", fmt.Sprint(i-keys))
		h.DoArgs("SET", fmt.Sprint(i), element(i, 100+random.IntN(100)))
		if i >= keys && i%1000 == 0 && tickUntilIdle(h) {
			t.Fatalf("the shard was compacted after %d writes", i)
		}
	}
}

// forceCompaction starts a pass that moves every record out of the pages that are not full.
func forceCompaction(t *testing.T, ks *keyspace.Keyspace, now int64) {
	for ks.HasGarbage() {
		ks.Collect(1000)
	}
	ballast := make([]data.Ref, 256+ks.Arena.Footprint()/16_000)
	for i := range ballast {
		ballast[i] = ks.Arena.Alloc(0, nil, 4000, 0)
	}
	for i := 0; i < len(ballast); i += 2 {
		ks.Arena.Free(ballast[i])
	}
	ks.Compact(now - keyspace.CompactionDelay)
	ks.Compact(now)
	if ks.Compacting() {
		ks.Arena.StopDraining()
		ks.Arena.DrainAll()
	} else if ks.Len(0) > 0 {
		t.Fatal("no compaction began")
	}
	for i := 1; i < len(ballast); i += 2 {
		ks.Arena.Free(ballast[i])
	}
}

// Records move between the steps of sagas, rollbacks, flushes and an export. The shard must stay equal to its shadow
// and to the target of the export, neither of which is compacted.
func TestCompactionDuringRandomChanges(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newShardFixture(t, seed)
			ks := m.source.Engine.KS
			for step := range 400 {
				m.randomChange()
				if !ks.Compacting() {
					forceCompaction(t, ks, m.source.Now)
				}
				for range m.rand.Intn(20) {
					ks.Compact(m.source.Now)
				}
				if step == 200 {
					m.begin()
				} else if step > 200 {
					m.transferChunk(1000)
				}
			}
			m.finish()
			if got, want := m.reopenSource(), dump(m.target); got != want {
				t.Fatalf("only on the source:\n%s\nonly on the target:\n%s", diff(got, want), diff(want, got))
			}
		})
	}
}
