package persist

import (
	"errors"
	"syscall"
	"testing"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// TestSpoolReopensAfterFailedSync verifies that a piece whose sync failed is durable once the spool has been reopened.
func TestSpoolReopensAfterFailedSync(t *testing.T) {
	open := func(fs vfs.FS) (s *Spool, contents string) {
		s, err := OpenSpool(fs, func(piece []byte) error {
			contents += string(piece)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return s, contents
	}
	disk := vfs.NewMemory()
	s, _ := open(disk)
	for _, piece := range []string{"a", "b", "c"} {
		disk.SetFail(func(op, _ string) error {
			if op == "sync" && piece == "c" {
				return syscall.EIO
			}
			return nil
		})
		if err := errors.Join(s.Append([]byte(piece)), s.Sync()); (err != nil) != (piece == "c") {
			t.Fatalf("piece %s: %v", piece, err)
		}
	}
	disk.SetFail(nil)
	open(disk)
	for seed := range uint64(20) {
		if _, got := open(disk.AfterPowerLoss(seed)); got != "abc" {
			t.Errorf("seed %d: the spool holds %q after a power loss", seed, got)
		}
	}
}
