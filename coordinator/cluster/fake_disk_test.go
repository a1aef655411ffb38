package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// fakeDisk is an in-memory Disk that stores only shard epochs, and survives node restarts.
type fakeDisk struct {
	mu     sync.Mutex
	id     uint64
	shards map[int]topology.StoredShard
	// arrived holds the moves whose data is on the disk, but whose commit the node has not seen yet.
	arrived map[int]topology.Assignment
	aside   int // number of calls to MoveAside
	// stored lists the incarnations of which the disk holds complete replicas.
	stored []topology.IncarnationID
}

func newFakeDisk() *fakeDisk {
	return &fakeDisk{id: newRaftID(), shards: map[int]topology.StoredShard{}, arrived: map[int]topology.Assignment{}}
}

func (m *fakeDisk) ID() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.id
}

func (m *fakeDisk) StoredShards() []topology.StoredShard {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := maps.Clone(m.shards)
	for i, begun := range m.arrived {
		all[i] = topology.StoredShard{Shard: i, MoveID: begun.MoveID}
	}
	return slices.Collect(maps.Values(all))
}

func (m *fakeDisk) MoveAside() (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.aside++
	m.id, m.shards = newRaftID(), map[int]topology.StoredShard{}
	clear(m.arrived)
	return fmt.Sprint("aside-", m.aside), nil
}

func (m *fakeDisk) RestartInfo() catalog.RestartInfo {
	return catalog.RestartInfo{ReplicaLogs: m.stored}
}

func (m *fakeDisk) ClaimSwitchoverShards(by topology.IncarnationID, epochs map[int]uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for n, epoch := range epochs {
		if slices.Contains(m.stored, by) {
			m.shards[n] = topology.StoredShard{Shard: n, Epoch: epoch}
		}
	}
	return nil
}

func (m *fakeDisk) Truncate(uint64) error { return errors.ErrUnsupported }

// applyTopology records the shards that the node has, as real shard engines would.
func (m *fakeDisk) follow(d *topology.Topology) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if d.Self == 0 {
		return
	}
	clear(m.shards)
	for i, p := range d.Assignments {
		if p.Primary == d.Self {
			m.shards[i] = topology.StoredShard{Shard: i, Epoch: p.Epoch}
		}
		if begun, ok := m.arrived[i]; ok && p.Epoch > begun.Epoch {
			delete(m.arrived, i)
		}
	}
}

// commitMove commits the move of a shard that is listed in topo, after putting the data on the target's disk if it has
// one. The target may stop before it sees the commit. Errors are ignored, because callers retry.
func commitMove(ctx context.Context, by *node, d *topology.Topology, shard int, nodes []*node) {
	begun := d.Assignments[shard]
	for _, n := range nodes {
		if m, ok := n.o.Disk.(*fakeDisk); ok && n.o.Name == d.Member(begun.MoveTarget).Name {
			m.mu.Lock()
			if m.shards[shard].Epoch <= begun.Epoch { // Otherwise topo is outdated, and the shard has already arrived.
				m.arrived[shard] = begun
			}
			m.mu.Unlock()
		}
	}
	_ = by.EndMove(ctx, shard, begun.MoveID, true)
}
