package shard_test

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/troupedb/troupe/shard/slot"
)

// TestPushesDoNotAllocate verifies that neither recording a push to a long list nor applying it allocates memory, other
// than for the list's nodes.
func TestPushesDoNotAllocate(t *testing.T) {
	f := newLoggedShard(t)
	f.Config.Notify = 0
	push := bytes.Fields([]byte("LPUSH list " + value))
	for range 1000 {
		f.Raw(push)
	}
	f.log.Flush()
	const pushes = 100
	allocations := testing.AllocsPerRun(10, func() {
		for range pushes {
			f.Raw(push)
		}
		f.log.Flush()
	})
	if allocations >= pushes/2 {
		t.Errorf("%d pushes made %.0f allocations", pushes, allocations)
	}
	f.expectEqualCopy(t, "list")
}

// expectEqualCopy verifies that the log has given the copy the same data as the shard in the slot of a key.
func (f *loggedShard) expectEqualCopy(t *testing.T, name string) {
	t.Helper()
	f.log.Flush()
	if s := int(slot.Of([]byte(name))); f.copy.Digest(s) != f.Engine.KS.Digest(s) {
		t.Errorf("the copy of %s differs", name)
	}
}

// TestLargeStringsDoNotAllocate verifies that the log carries large strings intact, and in recycled memory.
func TestLargeStringsDoNotAllocate(t *testing.T) {
	const perFlush, flushes = 4, 10
	for _, size := range []int{16 << 10, 1 << 20} {
		f := newLoggedShard(t)
		set := [][]byte{[]byte("SET"), []byte("key"), bytes.Repeat([]byte{'v'}, size)}
		var before, after runtime.MemStats
		for round := range 2 * flushes {
			if round == flushes {
				runtime.ReadMemStats(&before)
			}
			for i := range perFlush {
				set[2][size-1-i]++
				f.Raw(set)
			}
			f.expectEqualCopy(t, "key")
		}
		runtime.ReadMemStats(&after)
		allocated, logged := after.TotalAlloc-before.TotalAlloc, uint64(perFlush*flushes*size)
		if allocated > logged/2 {
			t.Errorf("logging %d bytes allocated %d", logged, allocated)
		}
	}
}
