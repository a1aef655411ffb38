package keyspace_test

import (
	"fmt"
	"testing"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

// narrowedKeyspace returns a keyspace that has been narrowed twice and has not freed all dropped keys, along with the
// numbers of its keys and of those that expire.
func narrowedKeyspace(t *testing.T) (ks *keyspace.Keyspace, keys, volatile int) {
	const count = 5001
	ks = newKeyspace(t)
	for i := range 6000 {
		name := fmt.Sprint("k", i)
		put(ks, 0, name, "v", int64(i%2)*(startTime+1))
		if slot.Of([]byte(name)) < count {
			keys, volatile = keys+1, volatile+i%2
		}
	}
	ks.Narrow(2 * count)
	ks.Collect(1)
	ks.Narrow(count)
	ks.Narrow(slot.Count)
	return ks, keys, volatile
}

func TestNarrowHidesDroppedKeys(t *testing.T) {
	ks, keys, volatile := narrowedKeyspace(t)
	if ks.Len(0) != keys || ks.Volatile(0) != volatile || ks.Evictable(keyspace.VolatileLRU) != volatile {
		t.Errorf("%d keys, of which %d expire; want %d and %d", ks.Len(0), ks.Volatile(0), keys, volatile)
	}
	check := func(r data.Ref) {
		if name := ks.Arena.Key(r); !ks.Covers(slot.Of(name)) {
			t.Fatalf("found the dropped key %s", name)
		}
	}
	random := rng.New(1).Uint64
	for range 100 {
		check(ks.RandomKey(0, random))
		for _, p := range []keyspace.Policy{keyspace.AllKeysLRU, keyspace.VolatileTTL} {
			ks.Sample(p, 5, random, func(_ int, r data.Ref, _ uint64) { check(r) })
		}
	}
	ks.Scan(0, 0, 10_000, check)
	if ks.Evict(keyspace.AllKeysLRU, &keyspace.Key{Slot: slot.Count - 1}, 0) {
		t.Error("evicted a dropped key")
	}
	ks.Advance(startTime + 1)
	if n := ks.ExpireSome(10_000, func(*keyspace.Key) bool { return false }); n != volatile || ks.Volatile(0) != 0 {
		t.Errorf("%d keys expired and %d remain, want %d and 0", n, ks.Volatile(0), volatile)
	}
}

func TestDroppedKeysAreFreed(t *testing.T) {
	collect := func(ks *keyspace.Keyspace) {
		for ks.HasGarbage() {
			ks.Collect(100)
		}
	}
	for name, change := range map[string]func(*keyspace.Keyspace){
		"swap":  func(ks *keyspace.Keyspace) { ks.Swap(0, 1) },
		"flush": func(ks *keyspace.Keyspace) { ks.Flush(0) },
		"rollback": func(ks *keyspace.Keyspace) {
			var j keyspace.Journal
			ks.SetJournal(&j)
			ks.Flush(0)
			ks.SetJournal(nil)
			ks.Collect(100)
			ks.Rollback(&j)
		},
	} {
		ks, _, want := narrowedKeyspace(t)
		change(ks)
		if name == "flush" {
			want = 0
		}
		collect(ks)
		if got := ks.Volatile(0) + ks.Volatile(1); got != want {
			t.Errorf("%s: %d keys have an expiry, want %d", name, got, want)
		}
		ks.Flush(0)
		ks.Flush(1)
		collect(ks)
		if ks.Arena.Used() != 0 {
			t.Errorf("%s: %d bytes were not freed", name, ks.Arena.Used())
		}
	}
}

func BenchmarkSplitPointByBytes(b *testing.B) {
	ks, random := newKeyspace(b), rng.New(1).Uint64
	for i := range 1_000_000 {
		put(ks, 0, fmt.Sprint("k", i), "v", 0)
	}
	for b.Loop() {
		ks.SplitPointByBytes(random)
	}
}
