package coordinator

import (
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// Remains are what a process has left that has ended: this node's last one on its disk, or another node's, whose log this one has
// a copy of.
type RecoveredState struct {
	txns *RecoveredTxns

	mu     sync.Mutex
	shards map[int]replay.Shard // that nobody has taken yet
}

// NewRemains returns what was found of a process of another node; 0: of this node's last one.
func NewRecoveredState(incarnation topology.IncarnationID, found *replay.State) (*RecoveredState, error) {
	txns, err := NewRecoveredTxns(incarnation, found)
	if err != nil {
		return nil, err
	}
	return &RecoveredState{txns: txns, shards: found.Shards}, nil
}

// Take returns what there is of a shard, once.
func (r *RecoveredState) ClaimShard(shard int) RecoveredShard {
	if r == nil {
		return RecoveredShard{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	d, ok := r.shards[shard]
	if !ok {
		return RecoveredShard{}
	}
	delete(r.shards, shard)
	return RecoveredShard{StoredShard: topology.StoredShard{Shard: shard, Epoch: d.Epoch, MoveID: d.Move}, Data: d.KS, Txns: r.txns}
}

// Revive brings back the participants of the process's sagas once its shards were taken.
func (r *RecoveredState) RestoreParticipants(n *Coordinators) { r.txns.RestoreParticipants(n) }

// takenOver returns the remains of a process of another node whose shards this node takes over with d; nil, if of is 0.
func (n *Node) promotedState(d *topology.Topology, of topology.IncarnationID) *RecoveredState {
	if r, known := n.promoted[of]; known || of == 0 || n.o.Promote == nil {
		return r
	}
	r := n.o.Promote(of) // nil, if an earlier process of this node has taken it over
	if n.promoted == nil {
		n.promoted = map[topology.IncarnationID]*RecoveredState{}
	}
	n.promoted[of] = r
	if r != nil {
		r.DiscardUnassigned(d, of)
	}
	return r
}

// Keep frees what the remains of a process of another node have of shards that this node does not take over from it.
func (r *RecoveredState) DiscardUnassigned(d *topology.Topology, of topology.IncarnationID) {
	for i, a := range d.Assignments {
		if a.Primary != d.Self || a.PromotedFrom != of {
			recovered := r.ClaimShard(i)
			recovered.discard()
		}
	}
}

// handedOver returns what processes of other nodes have handed over to this one since before.
func (n *Node) switchoverStates(before, d *topology.Topology) map[topology.IncarnationID]*RecoveredState {
	shards := map[topology.IncarnationID][]int{}
	for i, a := range d.Assignments {
		if a.Primary == d.Self && a.FromSwitchover() && (i >= len(before.Assignments) || before.Assignments[i].Epoch != a.Epoch) {
			shards[a.PromotedFrom] = append(shards[a.PromotedFrom], i)
		}
	}
	if n.o.AcceptSwitchover == nil {
		return nil
	}
	all := map[topology.IncarnationID]*RecoveredState{}
	for of, list := range shards { // the order has no effect
		found := n.o.AcceptSwitchover(of, list)
		for i, s := range found {
			s.Epoch = d.Assignments[i].Epoch
			found[i] = s
		}
		all[of] = &RecoveredState{shards: found}
	}
	return all
}

// drop frees data that is not the shard's any more.
func (k *RecoveredShard) discard() {
	if k.Data != nil {
		k.Data.Close()
		k.Txns.ShardDone(k.Shard)
	}
}
