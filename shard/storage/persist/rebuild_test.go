package persist_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// lastFile returns the last name that has the given suffix.
func lastFile(fs vfs.FS, suffix string) string {
	names, _ := fs.List()
	return slices.Max(slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, suffix) }))
}

func failSyncs(op, _ string) error {
	if op == "sync" {
		return syscall.EIO
	}
	return nil
}

// expectRebuilt verifies that the store commits again, and that all its data survives a power failure.
func (n *node) expectRebuilt() {
	n.t.Helper()
	n.Log.Flush()
	await(n.t, "the log to be committed", func() bool { return n.Log.Committed() == n.Log.Last() && !n.store.Full() })
	n.store.Verify()
	if n.store.Damaged() {
		n.t.Error("the rebuilt store counts as damaged")
	}
	old := n.store
	n.committed, n.fs = n.Log.Last(), n.fs.AfterPowerLoss(1)
	n.start()
	_, _ = old.Close(), n.store.Close()
}

// TestFailedSync cuts the power before each step of a rebuild. The first attempt fails just before it takes effect.
func TestFailedSync(t *testing.T) {
	n := populatedNode(t, 5)
	if err := n.store.Sync(); err != nil {
		t.Fatal(err)
	}
	n.fs.SetFail(failSyncs)
	for n.committed = n.Log.Committed(); n.Log.Last() == n.committed; {
		n.RandomOp()
	}
	n.Log.Flush()
	if err := n.store.Sync(); !errors.Is(err, persist.ErrDamaged) || !n.store.CheckpointDue(100, 1<<30) {
		t.Fatalf("Sync() = %v, and no rebuild is due", err)
	}
	var mu sync.Mutex
	var disks []*vfs.Memory
	boundsWritten, fs := 0, n.fs
	fs.SetFail(func(op, path string) error {
		mu.Lock()
		defer mu.Unlock()
		if op != "write" {
			disks = append(disks, fs.AfterPowerLoss(uint64(len(disks))))
		}
		if op == "rename" && path == "bounds.new" {
			if boundsWritten++; boundsWritten == 2 {
				return syscall.EIO
			}
		}
		return nil
	})
	for _, want := range []error{syscall.EIO, nil} {
		err := n.store.Checkpoint(t.Context(), shard.NewList(n.Shards...), nil, func() uint64 {
			if n.store.Sync() == nil || n.Log.Committed() != n.committed {
				t.Error("the log counts as durable before all shards are on disk")
			}
			n.RandomOp() // lets sagas finish
			return 0
		})
		if !errors.Is(err, want) {
			t.Fatalf("the rebuild returned %v, want %v", err, want)
		}
	}
	fs.SetFail(nil)
	mu.Lock()
	taken := slices.Clone(disks)
	mu.Unlock()
	for i, disk := range taken {
		o := n.options(disk)
		store, restored, err := persist.Open(o)
		if err != nil || o.Log.Last() < n.committed {
			t.Fatalf("step %d: the log ends at %d of %d, error %v", i, o.Log.Last(), n.committed, err)
		}
		n.check(restored, o.Log.Last())
		restored.Close()
		_ = store.Close()
	}
	n.expectRebuilt()
}

// A process that restarts after a failed sync finds its last writes only if the operating system has kept them.
func TestRestartAfterFailedSync(t *testing.T) {
	for dropped, want := range map[bool]topology.StoreCondition{
		false: topology.StoreIntact, true: topology.StoreLostTail,
	} {
		fs := vfs.NewMemory()
		open := func() *persist.Store {
			o := new(node).options(fs)
			o.Policy, o.BootID = persist.Never, "boot"
			store, restored, err := persist.Open(o)
			if err != nil {
				t.Fatal(err)
			}
			restored.Close()
			return store
		}
		store := open()
		store.Admit()
		fs.SetFail(failSyncs)
		if _, err := store.Append(persist.Entry{Kind: persist.Discard, Log: 1}); err != nil || store.Close() == nil {
			t.Fatalf("Append() = %v, or Close has missed the failed sync", err)
		}
		fs.SetFail(nil)
		if name := lastFile(fs, ".log"); dropped {
			b, _ := fs.ReadFile(name)
			clear(b[len(b)-24:])
			fs.SetFile(name, b)
		}
		for range 2 { // The loss stays on record until the cluster has admitted the store.
			if store = open(); store.Condition() != want {
				t.Errorf("dropped %v: the store is %v", dropped, store.Condition())
			}
			_ = store.Close()
		}
	}
}

func TestMissingFileIsRebuilt(t *testing.T) {
	for _, suffix := range []string{"identity", ".log", ".checkpoint"} {
		n := populatedNode(t, 3)
		n.store.Verify()
		if n.store.Damaged() {
			t.Fatal("an intact store counts as damaged")
		}
		name := lastFile(n.fs, suffix)
		b, _ := n.fs.ReadFile(name)
		if _ = n.fs.Remove(name); name == "identity" {
			n.fs.SetFile(name, b) // A copy of the directory has the same contents.
		}
		n.store.Verify()
		if !n.store.Full() {
			t.Fatalf("the store accepts writes without %s", name)
		}
		n.checkpoint()
		n.expectRebuilt()
	}
}

func TestRebuildSparesAnotherStore(t *testing.T) {
	n, other := populatedNode(t, 3), populatedNode(t, 4)
	defer n.store.Close()
	defer other.store.Close()
	id, _ := other.fs.ReadFile("identity")
	n.fs.SetFile("identity", id)
	n.store.Verify()
	if err := n.store.Checkpoint(t.Context(), shard.NewList(), nil, nil); err == nil || !n.store.Damaged() {
		t.Errorf("the rebuild returned %v", err)
	}
}

func TestRepairRestoresIdentity(t *testing.T) {
	n := populatedNode(t, 3)
	n.closeAndMeasure()
	want, _ := n.fs.ReadFile("identity")
	n.fs.SetFile("identity", []byte("bad"))
	if damage, err := persist.Repair(n.fs, false); err != nil || len(damage) != 1 {
		t.Fatalf("Repair() = %v, %v", damage, err)
	}
	n.committed = n.Log.Last()
	n.start()
	defer n.store.Close()
	if got, _ := n.fs.ReadFile("identity"); !slices.Equal(got, want) || n.store.Condition() != topology.StoreIntact {
		t.Errorf("the identity is %x instead of %x, and the store is %v", got, want, n.store.Condition())
	}
}
