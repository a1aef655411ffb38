package shardtable

import (
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// RecoveredState holds the shards that a dead process left behind. They come either from the disk of
// this node's previous incarnation or from this node's replica of another node's log.
type RecoveredState struct {
	mu     sync.Mutex
	shards map[int]replay.Shard // shards that have not been claimed yet
}

// NewRecoveredState takes ownership of the shards in the replayed log of a dead process.
func NewRecoveredState(replayed *replay.State) *RecoveredState {
	return &RecoveredState{shards: replayed.Shards}
}

// ClaimShard transfers ownership of a shard's data to the caller. It returns the zero value if r is nil, or if the
// shard is absent or was already claimed.
func (r *RecoveredState) ClaimShard(shard int) RecoveredShard {
	if r == nil {
		return RecoveredShard{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	replayed, ok := r.shards[shard]
	if !ok {
		return RecoveredShard{}
	}
	delete(r.shards, shard)
	return RecoveredShard{
		StoredShard: topology.StoredShard{Shard: shard, Epoch: replayed.Epoch, MoveID: replayed.Move},
		Data:        replayed.KS,
	}
}

// promotedState returns the recovered state of a failed primary that this node replaces in topo. It returns nil if
// incarnation is 0.
func (tb *Table) promotedState(
	topo *topology.Topology, incarnation topology.IncarnationID, replicas Replicas,
) *RecoveredState {
	if r, known := tb.promoted[incarnation]; known || incarnation == 0 || replicas == nil {
		return r
	}
	// The result is nil if a previous incarnation of this node performed the failover.
	r := replicas.Promote(incarnation)
	if tb.promoted == nil {
		tb.promoted = map[topology.IncarnationID]*RecoveredState{}
	}
	tb.promoted[incarnation] = r
	if r != nil {
		r.DiscardUnassigned(topo, incarnation)
	}
	return r
}

// DiscardUnassigned frees the recovered shards that topo does not transfer from the failed incarnation to this node.
func (r *RecoveredState) DiscardUnassigned(topo *topology.Topology, incarnation topology.IncarnationID) {
	for i, a := range topo.Assignments {
		if a.Primary != topo.Self || a.PromotedFrom != incarnation {
			recovered := r.ClaimShard(i)
			recovered.discard()
		}
	}
}

// switchoverStates returns the shards that were switched over to this node between prev and topo, grouped by previous
// primary.
func (tb *Table) switchoverStates(
	prev, topo *topology.Topology, replicas Replicas,
) map[topology.IncarnationID]*RecoveredState {
	shards := map[topology.IncarnationID][]int{}
	for i, a := range topo.Assignments {
		if a.Primary == topo.Self && a.FromSwitchover() && prev.AssignmentOf(i).Epoch != a.Epoch {
			shards[a.PromotedFrom] = append(shards[a.PromotedFrom], i)
		}
	}
	if replicas == nil {
		return nil
	}
	states := map[topology.IncarnationID]*RecoveredState{}
	for incarnation, list := range shards {
		found := replicas.AcceptSwitchover(incarnation, list)
		for i, s := range found {
			s.Epoch = topo.Assignments[i].Epoch
			found[i] = s
		}
		states[incarnation] = &RecoveredState{shards: found}
	}
	return states
}

// discard frees recovered data that is no longer current.
func (s *RecoveredShard) discard() {
	if s.Data != nil {
		s.Data.Close()
	}
}
