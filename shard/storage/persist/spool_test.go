package persist_test

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// TestSpool verifies that after a power loss, a spool holds a gapless sequence of pieces that includes everything that
// was synced.
func TestSpool(t *testing.T) {
	slowtest.Skip(t)
	for seed := range 10 * *seeds {
		r, fs := rand.New(rand.NewPCG(seed, 1)), vfs.NewMemory()
		last, durable := 0, 0
		for range 5 {
			last = 0
			s, err := persist.OpenSpool(fs, func(piece []byte) error {
				n, _ := strconv.Atoi(string(piece))
				if last != 0 && n != last+1 {
					t.Fatalf("seed %d: piece %d follows %d", seed, n, last)
				}
				last = n
				return nil
			})
			if err != nil || last < durable {
				t.Fatalf("seed %d: the spool ends at piece %d, but piece %d was durable: %v", seed, last, durable, err)
			}
			for file := 0; err == nil && r.IntN(30) > 0; {
				last++
				switch err = s.Append([]byte(strconv.Itoa(last))); r.IntN(8) {
				case 0:
					file, err = s.Rotate()
				case 1:
					durable, err = last, s.RemoveBefore(file)
				}
			}
			if fs = fs.AfterPowerLoss(r.Uint64()); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestSpoolAfterKill verifies that a sync also covers the files that a killed process left behind.
func TestSpoolAfterKill(t *testing.T) {
	fs, pieces := vfs.NewMemory(), 0
	open := func(fs vfs.FS) *persist.Spool {
		pieces = 0
		s, err := persist.OpenSpool(fs, func([]byte) error { pieces++; return nil })
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	killed := open(fs)
	err := killed.Append([]byte("one"))
	_, rotateErr := killed.Rotate()
	if err = errors.Join(err, rotateErr, killed.Append([]byte("two")), open(fs).Sync()); err != nil {
		t.Fatal(err)
	}
	if open(fs.AfterPowerLoss(1)); pieces != 2 {
		t.Errorf("%d of 2 pieces remain", pieces)
	}
}
