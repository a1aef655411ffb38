package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// fakeDisk is an in-memory Disk that stores only shard epochs, and survives node restarts.
type fakeDisk struct {
	mu     sync.Mutex
	id     uint64
	shards map[int]topology.StoredShard
	// arrived holds, by shard, the incoming moves whose data is on the disk but whose commit the node has not seen yet.
	arrived    map[int]topology.Assignment
	movedAside int                    // number of calls to MoveAside
	otherSlots []int                  // the shards whose data does not have the expected slots
	copies     []topology.StoredShard // see catalog.RestartInfo
}

func newFakeDisk() *fakeDisk {
	return &fakeDisk{id: newRaftID(), shards: map[int]topology.StoredShard{}, arrived: map[int]topology.Assignment{}}
}

func (d *fakeDisk) ID() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.id
}

func (d *fakeDisk) StoredShards() []topology.StoredShard {
	d.mu.Lock()
	defer d.mu.Unlock()
	shards := maps.Clone(d.shards)
	for i, begun := range d.arrived {
		shards[i] = topology.StoredShard{Shard: i, MoveID: begun.MoveID}
	}
	return slices.Collect(maps.Values(shards))
}

func (d *fakeDisk) HoldsSlots(shard, _, _ int) bool { return !slices.Contains(d.otherSlots, shard) }

func (d *fakeDisk) MoveAside() (string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.movedAside++
	d.id, d.shards = newRaftID(), map[int]topology.StoredShard{}
	clear(d.arrived)
	return fmt.Sprint("aside-", d.movedAside), nil
}

func (d *fakeDisk) RestartInfo() catalog.RestartInfo {
	return catalog.RestartInfo{Copies: d.copies}
}

func (d *fakeDisk) RollBack([]catalog.LogPosition) error { return errors.ErrUnsupported }

func (d *fakeDisk) Probe(time.Duration) error { return nil }

func (d *fakeDisk) Admit() {}

// applyTopology records the shards that the node has, as real shard engines would.
func (d *fakeDisk) applyTopology(topo *topology.Topology) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if topo.Self == 0 {
		return
	}
	clear(d.shards)
	for i, a := range topo.Assignments {
		if a.Primary == topo.Self {
			d.shards[i] = topology.StoredShard{Shard: i, Epoch: a.Epoch}
		}
		if begun, ok := d.arrived[i]; ok && a.Epoch > begun.Epoch {
			delete(d.arrived, i)
		}
	}
}

// commitMove commits the shard's move as it appears in topo. It first puts the data on the target's disk, if the target
// has one, because the target may stop before it sees the commit. Errors are ignored, because callers retry.
func commitMove(ctx context.Context, proposer *node, topo *topology.Topology, shard int, nodes []*node) {
	begun := topo.Assignments[shard]
	for _, n := range nodes {
		if disk, ok := n.opts.Disk.(*fakeDisk); ok && n.opts.Name == topo.Member(begun.MoveTarget).Name {
			disk.mu.Lock()
			// If the disk has a newer epoch, topo is outdated and the shard has already arrived.
			if disk.shards[shard].Epoch <= begun.Epoch {
				disk.arrived[shard] = begun
			}
			disk.mu.Unlock()
		}
	}
	_ = proposer.EndMove(ctx, shard, begun.MoveID, true)
}

func (d *fakeDisk) Load() error { return nil }

func (d *fakeDisk) Salvage() error { return errors.ErrUnsupported }

func (d *fakeDisk) LoadProgress() catalog.LoadProgress { return catalog.LoadProgress{} }
