package wal

import (
	"syscall"
	"testing"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// TestReopenAfterFailedSync verifies that records whose sync failed do not leave a hole before later, synced records.
func TestReopenAfterFailedSync(t *testing.T) {
	save := func(l *Log, term uint64) error {
		return l.Save(Update{HardState: HardState{Term: term}, Sync: true})
	}
	disk := vfs.NewMemory()
	l := open(t, disk)
	disk.SetFail(func(op, _ string) error {
		if op == "sync" {
			return syscall.EIO
		}
		return nil
	})
	if save(l, 1) == nil {
		t.Fatal("the sync did not fail")
	}
	disk.SetFail(nil)
	if err := save(open(t, disk), 2); err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(20) {
		if s := load(t, open(t, disk.AfterPowerLoss(seed))); s.Term != 2 {
			t.Errorf("seed %d: the term is %d after a power loss, want 2", seed, s.Term)
		}
	}
}

// TestReopenAfterFailedRename verifies that updates are not appended to a new file whose name is not yet durable.
func TestReopenAfterFailedRename(t *testing.T) {
	disk := vfs.NewMemory()
	l := open(t, disk)
	disk.SetFail(func(op, _ string) error {
		if op == "syncdir" {
			return syscall.EIO
		}
		return nil
	})
	if l.Save(Update{Snapshot: &Snapshot{Index: 1}, Reset: true}) == nil {
		t.Fatal("the sync did not fail")
	}
	disk.SetFail(nil)
	save(t, open(t, disk), Update{HardState: HardState{Term: 2}, Sync: true})
	for seed := range uint64(20) {
		if s := load(t, open(t, disk.AfterPowerLoss(seed))); s.Term != 2 {
			t.Errorf("seed %d: the term is %d after a power loss, want 2", seed, s.Term)
		}
	}
}
