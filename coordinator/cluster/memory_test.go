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
type memory struct {
	mu   sync.Mutex
	id   uint64
	kept map[int]topology.StoredShard
	// arrived are the moves whose data it has, though its node has not heard that they were committed.
	arrived map[int]topology.Assignment
	aside   int // how often it was set aside
	// stored are the processes whose copies it has, with all shards.
	stored []topology.IncarnationID
}

func newMemory() *memory {
	return &memory{id: newRaftID(), kept: map[int]topology.StoredShard{}, arrived: map[int]topology.Assignment{}}
}

func (m *memory) ID() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.id
}

func (m *memory) StoredShards() []topology.StoredShard {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := maps.Clone(m.kept)
	for i, begun := range m.arrived {
		all[i] = topology.StoredShard{Shard: i, MoveID: begun.MoveID}
	}
	return slices.Collect(maps.Values(all))
}

func (m *memory) MoveAside() (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.aside++
	m.id, m.kept = newRaftID(), map[int]topology.StoredShard{}
	clear(m.arrived)
	return fmt.Sprint("aside-", m.aside), nil
}

func (m *memory) RestartInfo() catalog.RestartInfo { return catalog.RestartInfo{ReplicaLogs: m.stored} }

func (m *memory) ClaimSwitchoverShards(by topology.IncarnationID, epochs map[int]uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for n, epoch := range epochs {
		if slices.Contains(m.stored, by) {
			m.kept[n] = topology.StoredShard{Shard: n, Epoch: epoch}
		}
	}
	return nil
}

func (m *memory) Truncate(uint64) error { return errors.ErrUnsupported }

// follow notes which shards the node has, as their engines do.
func (m *memory) follow(d *topology.Topology) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if d.Self == 0 {
		return
	}
	clear(m.kept)
	for i, p := range d.Assignments {
		if p.Primary == d.Self {
			m.kept[i] = topology.StoredShard{Shard: i, Epoch: p.Epoch}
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
		if m, ok := n.o.Disk.(*memory); ok && n.o.Name == d.Member(begun.MoveTarget).Name {
			m.mu.Lock()
			if m.kept[shard].Epoch <= begun.Epoch { // else d is old, and the shard is there
				m.arrived[shard] = begun
			}
			m.mu.Unlock()
		}
	}
	_ = by.EndMove(ctx, shard, begun.MoveID, true)
}
