package wal

import (
	"syscall"
	"testing"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// TestReopenAfterFailedSync verifies that records whose sync failed do not leave a hole before later, synced records.
func TestReopenAfterFailedSync(t *testing.T) {
	open := func(fs vfs.FS) *Log {
		l, err := Open(fs, Options{})
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	save := func(l *Log, term uint64) error {
		return l.Save(1, Update{HardState: HardState{Term: term}, Sync: true})
	}
	disk := vfs.NewMemory()
	l := open(disk)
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
	if err := save(open(disk), 2); err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(20) {
		if s, _ := open(disk.AfterPowerLoss(seed)).Load(1); s.Term != 2 {
			t.Errorf("seed %d: the term is %d after a power loss, want 2", seed, s.Term)
		}
	}
}
