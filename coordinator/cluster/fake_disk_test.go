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

// memory is a Disk that knows the epochs of shards, and outlives nodes.
type fakeDisk struct {
	mu     sync.Mutex
	id     uint64
	shards map[int]topology.StoredShard
	// arrived are the moves whose data it has, though its node has not heard that they were committed.
	arrived map[int]topology.Assignment
	aside   int // how often it was set aside
	// stored are the processes whose copies it has, with all shards.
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

// follow notes which shards the node has, as their engines do.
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

// commitMove has the catalog commit the move of a shard that a node sees in d, once the disk of the target has the data, if that has a disk. The
// target may end before it hears of the commit. An error is left to the next try.
func commitMove(ctx context.Context, by *node, d *topology.Topology, shard int, nodes []*node) {
	begun := d.Assignments[shard]
	for _, n := range nodes {
		if m, ok := n.o.Disk.(*fakeDisk); ok && n.o.Name == d.Member(begun.MoveTarget).Name {
			m.mu.Lock()
			if m.shards[shard].Epoch <= begun.Epoch { // else d is old, and the shard is there
				m.arrived[shard] = begun
			}
			m.mu.Unlock()
		}
	}
	_ = by.EndMove(ctx, shard, begun.MoveID, true)
}
