package mover

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/troupedb/troupe/actors/topology"
)

// heldDisk is a Disk whose syncs wait until release is closed.
type heldDisk struct {
	syncs   atomic.Int32
	release chan struct{}
}

func (*heldDisk) Durable() bool { return true }

func (d *heldDisk) Sync() error {
	d.syncs.Add(1)
	<-d.release
	return nil
}

// TestImportIsSyncedAsItArrives verifies that the final sync, for which clients wait, has a bounded amount to write.
func TestImportIsSyncedAsItArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &heldDisk{release: make(chan struct{})}
		m := &mover{Manager: New(Options{Disk: disk}), initial: topology.Assignment{Primary: 1, MoveTarget: 2}}
		for i, step := range []struct{ bytes, syncs int }{
			{earlySyncBytes - 1, 0}, {1, 1}, {maxUnsyncedBytes - 1, 1}, {1, 2},
		} {
			m.unsyncedBytes += step.bytes
			m.handleResult(&shardResult{imported: true})
			synctest.Wait()
			if got := int(disk.syncs.Load()); got != step.syncs {
				t.Errorf("%d syncs have begun after chunk %d, want %d", got, i, step.syncs)
			}
		}
		close(disk.release)
		m.Stop()
		if held := m.in.drain().results; len(held) != 1 {
			t.Errorf("%d chunks have waited for the disk, want only the last", len(held))
		}
	})
}
