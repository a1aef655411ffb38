package persist_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// written returns a node that has worked and made checkpoints.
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

// TestDamage: a bit that has changed anywhere is found, and the file and the place are named.
func TestDamage(t *testing.T) {
	n := populatedNode(t, 1)
	if err := n.store.Close(); err != nil {
		t.Fatal(err)
	}
	names, _ := n.fs.List()
	for _, name := range names {
		whole, _ := n.fs.ReadFile(name)
		for range 40 {
			damaged := n.fs.AfterProcessExit()
			b := append([]byte(nil), whole...)
			b[n.rand.IntN(len(b))] ^= 1 << n.rand.IntN(8)
			damaged.SetFile(name, b)
			store, _, err := persist.Open(n.options(damaged))
			if err == nil {
				_ = store.Close()
			}
			if name == "identity" {
				continue
			}
			if !errors.Is(err, persist.ErrCorrupt) && !errors.Is(err, persist.ErrNewer) || !strings.Contains(err.Error(), name) {
				t.Fatalf("%s: %v", name, err)
			}
		}
	}
	newest := ""
	for _, name := range names {
		if strings.HasSuffix(name, ".log") {
			newest = name // without it the log looks as if it had ended before
		}
	}
	for _, name := range names { // a file that is gone
		damaged := n.fs.AfterProcessExit()
		if err := damaged.Remove(name); err != nil {
			t.Fatal(err)
		}
		if _, _, err := persist.Open(n.options(damaged)); !errors.Is(err, persist.ErrCorrupt) && name != "identity" && name != newest {
			t.Errorf("without %s: %v", name, err)
		}
	}
}

// await waits for what the store does by itself.
func await(t *testing.T, what string, cond func() bool) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); !cond(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("never came: ", what)
		}
	}
}

// TestFullDisk: while the disk takes nothing writes are to be refused, and what has been done is not safe. Later all of
// it is there.
func TestFullDisk(t *testing.T) {
	for _, op := range []string{"write", "create", "truncate"} {
		n := populatedNode(t, 3)
		await(t, "the log to be safe", func() bool { return n.Log.Committed() == n.Log.Last() })
		n.fs.SetFail(func(o, _ string) error {
			if o == "write" || o == op {
				return syscall.ENOSPC
			}
			return nil
		})
		committed := n.Log.Committed()
		for range 300 { // more than a segment
			n.RandomOp()
			n.Log.Flush()
		}
		if !n.store.Full() || n.Log.Committed() != committed {
			t.Fatalf("full: %v, safe up to %d, not %d", n.store.Full(), n.Log.Committed(), committed)
		}
		n.fs.SetFail(nil)
		await(t, "the log to be safe", func() bool { return n.Log.Committed() == n.Log.Last() && !n.store.Full() })
		n.committed = n.Log.Last()
		old := n.store
		n.fs = n.fs.AfterPowerLoss(1)
		n.start()
		if err := old.Close(); err != nil {
			t.Error(err)
		}
	}
}

// TestNoRoomAhead: writes are refused before the disk is full.
func TestPreallocationFailure(t *testing.T) {
	n := &node{t: t, rand: rand.New(rand.NewPCG(1, 2)), fs: vfs.NewMemory()}
	n.fs.SetFail(func(op, _ string) error {
		if op == "reserve" {
			return syscall.ENOSPC
		}
		return nil
	})
	n.start()
	if !n.store.Full() {
		t.Error("there is no room, and writes are accepted")
	}
	n.fs.SetFail(nil)
	await(t, "room", func() bool { return !n.store.Full() })
	n.RandomOp()
}

// TestFailedSync: after a sync has failed nothing counts as safe before the log is written anew. If the system has dropped a part of
// that, all shards must be on the disk anew.
func TestFailedSync(t *testing.T) {
	t.Run("cached", func(t *testing.T) { failSync(t, false) })
	t.Run("dropped", func(t *testing.T) { failSync(t, true) })
}

// dropEnd makes the last bytes of the log zeros.
func dropEnd(fs *vfs.Memory) {
	names, _ := fs.List()
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".log") })
	b, _ := fs.ReadFile(names[len(names)-1])
	clear(b[len(b)-24:])
	fs.SetFile(names[len(names)-1], b)
}

func failSync(t *testing.T, dropped bool) {
	n := populatedNode(t, 5)
	await(t, "the log to be safe", func() bool { return n.Log.Committed() == n.Log.Last() })
	failed := false
	n.fs.SetFail(func(op, _ string) error {
		if op == "sync" && !failed {
			failed = true
			return syscall.EIO
		}
		return nil
	})
	r := n.Log.AddReader(func(r *changelog.Reader, _ []byte, end uint64) { r.Commit(end) })
	defer r.Close()
	committed := n.Log.Committed()
	n.RandomOp()
	for n.Log.Last() == committed {
		n.RandomOp()
	}
	n.Log.Flush()
	await(t, "the failure", n.store.Full)
	if err := n.store.Sync(); !errors.Is(err, persist.ErrSyncFailed) || n.Log.Committed() != committed || !n.store.CheckpointDue(100, 1<<30) {
		t.Errorf("%v, safe up to %d of %d, due: %v", err, n.Log.Committed(), n.Log.Last(), n.store.CheckpointDue(100, 1<<30))
	}
	if dropped {
		dropEnd(n.fs)
	}
	for again := true; again; again = errors.Is(n.store.Sync(), persist.ErrSyncFailed) { // a prepared saga may need the damaged part
		if err := n.store.Checkpoint(t.Context(), n.Shards, func() uint64 {
			if dropped && n.Log.Committed() != committed {
				t.Error("the log is safe before all shards are on the disk")
			}
			n.RandomOp() // sagas end
			return 0
		}); err != nil {
			t.Fatal(err)
		}
	}
	n.Log.Flush()
	await(t, "the log to be safe again", func() bool { return n.Log.Committed() == n.Log.Last() && !n.store.Full() })
	n.committed = n.Log.Last()
	old := n.store
	n.fs = n.fs.AfterPowerLoss(1)
	n.start()
	_ = old.Close()
}

// TestRepair: what is damaged is cut out, the rest is there, and the damaged files are kept.
func TestRepair(t *testing.T) {
	n := populatedNode(t, 7)
	if err := n.store.Close(); err != nil {
		t.Fatal(err)
	}
	if found, err := persist.Repair(n.fs, false); err != nil || len(found) > 0 {
		t.Errorf("nothing is damaged: %v, %v", found, err)
	}
	names, _ := n.fs.List()
	for _, name := range names {
		if name == "identity" {
			continue
		}
		whole, _ := n.fs.ReadFile(name)
		for range 20 {
			damaged := n.fs.AfterProcessExit()
			b := append([]byte(nil), whole...)
			for range 1 + n.rand.IntN(3) {
				b[n.rand.IntN(len(b))] ^= 1 << n.rand.IntN(8)
			}
			damaged.SetFile(name, b)
			dryRun, err := persist.Repair(damaged, true)
			if err != nil {
				t.Fatal(err)
			}
			found, err := persist.Repair(damaged, false)
			if err != nil || len(found) == 0 || found[0].File != name || !reflect.DeepEqual(found, dryRun) {
				t.Fatalf("%s: found %v, and before that %v, %v", name, found, dryRun, err)
			}
			if kept, err := damaged.ReadFile(name + ".damaged"); err != nil || !bytes.Equal(kept, b) {
				t.Errorf("%s: the damaged file is gone: %v", name, err)
			}
			store, data, err := persist.Open(n.options(damaged))
			if err != nil {
				t.Fatalf("after the repair of %s: %v", name, err)
			}
			keys := 0
			for _, s := range data.Shards {
				keys += s.KS.Len(0)
			}
			if keys < 20 {
				t.Errorf("only %d keys are left", keys)
			}
			_ = store.Close()
		}
	}
}

// TestSyncWhileWritesFail: what was written before a write failed is durable after a later sync, in all segments.
func TestSyncWhileWritesFail(t *testing.T) {
	n := populatedNode(t, 9)
	n.store.SetPolicy(persist.Never)
	for range 400 { // several segments that nobody has synced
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
		t.Errorf("a sync while writes fail: %v", err)
	}
	n.fs.SetFail(nil)
	await(t, "room", func() bool { return !n.store.Full() })
	if err := n.store.Sync(); err != nil {
		t.Fatal(err)
	}
	n.committed = n.Log.Last()
	old := n.store
	n.fs = n.fs.AfterPowerLoss(4)
	n.start()
	_ = old.Close()
}
