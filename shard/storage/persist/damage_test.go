package persist_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// populatedNode returns a node that has processed writes and taken checkpoints.
func populatedNode(t *testing.T, seed uint64) *node {
	n := &node{t: t, rand: rand.New(rand.NewPCG(seed, 2)), fs: vfs.NewMemory()}
	n.start()
	for range 2 {
		for range 200 {
			n.RandomOp()
		}
		n.Log.Flush()
		n.checkpoint()
	}
	for range 50 {
		n.RandomOp()
	}
	n.Log.Flush()
	return n
}

// closeAndMeasure closes the store, and returns the number of bytes of each file in which damage must be detected. That
// excludes the close marker, which holds no data and cannot be told from a torn write once it is damaged.
func (n *node) closeAndMeasure() map[string]int {
	before := n.store.Bytes()
	if err := n.store.Close(); err != nil {
		n.t.Fatal(err)
	}
	marker := int(n.store.Bytes() - before)
	if marker <= 0 || marker > 64 {
		n.t.Fatalf("Close wrote %d bytes, which is not just the marker", marker)
	}
	names, _ := n.fs.List()
	sizes, lastSegment := map[string]int{}, ""
	for _, name := range names {
		content, _ := n.fs.ReadFile(name)
		if sizes[name] = len(content); strings.HasSuffix(name, ".log") {
			lastSegment = max(lastSegment, name)
		}
	}
	sizes[lastSegment] -= marker
	return sizes
}

// TestDamage verifies that a flipped bit in any file is detected, and that the error names the file.
func TestDamage(t *testing.T) {
	slowtest.Skip(t)
	n := populatedNode(t, 1)
	sizes := n.closeAndMeasure()
	names, _ := n.fs.List()
	for _, name := range names {
		original, _ := n.fs.ReadFile(name)
		for range 40 {
			damaged := n.fs.AfterProcessExit()
			b := append([]byte(nil), original...)
			b[n.rand.IntN(sizes[name])] ^= 1 << n.rand.IntN(8)
			damaged.SetFile(name, b)
			store, _, err := persist.Open(n.options(damaged))
			if err == nil {
				_ = store.Close()
			}
			if !errors.Is(err, persist.ErrCorrupt) && !errors.Is(err, persist.ErrVersion) ||
				!strings.Contains(err.Error(), name) {
				t.Fatalf("%s: %v", name, err)
			}
		}
	}
	for _, name := range names { // missing files
		damaged := n.fs.AfterProcessExit()
		if err := damaged.Remove(name); err != nil {
			t.Fatal(err)
		}
		if _, _, err := persist.Open(n.options(damaged)); !errors.Is(err, persist.ErrCorrupt) && name != "bounds" {
			t.Errorf("without %s: %v", name, err)
		}
	}
}

// await waits until cond is true, and fails the test after a timeout.
func await(t *testing.T, description string, cond func() bool) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); !cond(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out waiting for", description)
		}
	}
}

// TestFullDisk verifies that the store reports a full disk and commits nothing while writes fail, and that no data is
// lost once the disk recovers.
func TestFullDisk(t *testing.T) {
	slowtest.Skip(t)
	for _, op := range []string{"write", "create", "truncate"} {
		n := populatedNode(t, 3)
		await(t, "the log to be committed", func() bool { return n.Log.Committed() == n.Log.Last() })
		n.fs.SetFail(func(o, _ string) error {
			if o == "write" || o == op {
				return syscall.ENOSPC
			}
			return nil
		})
		committed := n.Log.Committed()
		for range 300 { // more than one segment
			n.RandomOp()
			n.Log.Flush()
		}
		if !n.store.Full() || n.Log.Committed() != committed {
			t.Fatalf("Full() = %v and the commit position is %d, want true and %d",
				n.store.Full(), n.Log.Committed(), committed)
		}
		n.fs.SetFail(nil)
		await(t, "the log to be committed", func() bool { return n.Log.Committed() == n.Log.Last() && !n.store.Full() })
		n.committed = n.Log.Last()
		old := n.store
		n.fs = n.fs.AfterPowerLoss(1)
		n.start()
		if err := old.Close(); err != nil {
			t.Error(err)
		}
	}
}

// TestPreallocationFailure verifies that writes are rejected before the disk is actually full.
func TestPreallocationFailure(t *testing.T) {
	slowtest.Skip(t)
	n := &node{t: t, rand: rand.New(rand.NewPCG(1, 2)), fs: vfs.NewMemory()}
	n.fs.SetFail(func(op, _ string) error {
		if op == "reserve" {
			return syscall.ENOSPC
		}
		return nil
	})
	n.start()
	if !n.store.Full() {
		t.Error("writes are accepted although preallocation failed")
	}
	n.fs.SetFail(nil)
	await(t, "the store to accept writes", func() bool { return !n.store.Full() })
	n.RandomOp()
}

// TestRepair verifies that Repair removes the damaged data, preserves the rest, and keeps the damaged files.
func TestRepair(t *testing.T) {
	slowtest.Skip(t)
	n := populatedNode(t, 7)
	sizes := n.closeAndMeasure()
	if found, err := persist.Repair(n.fs, false); err != nil || len(found) > 0 {
		t.Errorf("Repair of an intact directory = %v, %v", found, err)
	}
	names, _ := n.fs.List()
	for _, name := range names {
		if name == "identity" || sizes[name] == 0 { // A segment may hold only the close marker.
			continue
		}
		original, _ := n.fs.ReadFile(name)
		for range 20 {
			damaged := n.fs.AfterProcessExit()
			b := append([]byte(nil), original...)
			for range 1 + n.rand.IntN(3) {
				b[n.rand.IntN(sizes[name])] ^= 1 << n.rand.IntN(8)
			}
			damaged.SetFile(name, b)
			dryRun, err := persist.Repair(damaged, true)
			if err != nil {
				t.Fatal(err)
			}
			found, err := persist.Repair(damaged, false)
			if err != nil || len(found) == 0 || found[0].File != name || !reflect.DeepEqual(found, dryRun) {
				t.Fatalf("%s: Repair found %v, and the dry run found %v; error %v", name, found, dryRun, err)
			}
			if kept, err := damaged.ReadFile(name + ".damaged"); err != nil || !bytes.Equal(kept, b) {
				t.Errorf("%s: the damaged file was not kept: %v", name, err)
			}
			store, data, err := persist.Open(n.options(damaged))
			if err != nil {
				t.Fatalf("after repairing %s: %v", name, err)
			}
			keys := 0
			for _, s := range data.Shards {
				keys += s.KS.Len(0)
			}
			if keys < 20 {
				t.Errorf("only %d keys remain", keys)
			}
			_ = store.Close()
		}
	}
}

// TestSyncWhileWritesFail verifies that data written before a write failure becomes durable with a later sync, in all
// segments.
func TestSyncWhileWritesFail(t *testing.T) {
	n := populatedNode(t, 9)
	n.store.SetPolicy(persist.Never)
	for range 400 { // several unsynced segments
		n.RandomOp()
		n.Log.Flush()
	}
	n.fs.SetFail(func(op, _ string) error {
		if op == "write" {
			return syscall.ENOSPC
		}
		return nil
	})
	for !n.store.Full() {
		n.RandomOp()
		n.Log.Flush()
	}
	if err := n.store.Sync(); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("Sync while writes fail = %v, want ENOSPC", err)
	}
	n.fs.SetFail(nil)
	await(t, "the store to accept writes", func() bool { return !n.store.Full() })
	if err := n.store.Sync(); err != nil {
		t.Fatal(err)
	}
	n.committed = n.Log.Last()
	old := n.store
	n.fs = n.fs.AfterPowerLoss(4)
	n.start()
	_ = old.Close()
}
