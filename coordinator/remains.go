package coordinator

import (
	"sync"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/shard/replay"
)

// Remains are what a process has left that has ended: this node's last one on its disk, or another node's, whose log this one has
// a copy of.
type RecoveredState struct {
	past *RecoveredTxns

	mu     sync.Mutex
	shards map[int]replay.Shard // that nobody has taken yet
}

// NewRemains returns what was found of a process of another node; 0: of this node's last one.
func NewRecoveredState(of directory.IncarnationID, found *replay.State) (*RecoveredState, error) {
	past, err := NewRecoveredTxns(of, found)
	if err != nil {
		return nil, err
	}
	return &RecoveredState{past: past, shards: found.Shards}, nil
}

// Take returns what there is of a shard, once.
func (r *RecoveredState) Take(shard int) Kept {
	if r == nil {
		return Kept{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	d, ok := r.shards[shard]
	if !ok {
		return Kept{}
	}
	delete(r.shards, shard)
	return Kept{StoredShard: directory.StoredShard{Shard: shard, Epoch: d.Epoch, MoveID: d.Move}, Data: d.KS, Past: r.past}
}

// Revive brings back the participants of the process's sagas once its shards were taken.
func (r *RecoveredState) Revive(n *Coordinators) { r.past.Revive(n) }

// takenOver returns the remains of a process of another node whose shards this node takes over with d; nil, if of is 0.
func (n *Node) promotedState(d *directory.Topology, of directory.IncarnationID) *RecoveredState {
	if r, known := n.promoted[of]; known || of == 0 || n.o.Promote == nil {
		return r
	}
	r := n.o.Promote(of) // nil, if an earlier process of this node has taken it over
	if n.promoted == nil {
		n.promoted = map[directory.IncarnationID]*RecoveredState{}
	}
	n.promoted[of] = r
	if r != nil {
		r.Keep(d, of)
	}
	return r
}

// Keep frees what the remains of a process of another node have of shards that this node does not take over from it.
func (r *RecoveredState) Keep(d *directory.Topology, of directory.IncarnationID) {
	for i, a := range d.Assignments {
		if a.Primary != d.Self || a.PromotedFrom != of {
			kept := r.Take(i)
			kept.drop()
		}
	}
}

// handedOver returns what processes of other nodes have handed over to this one since before.
func (n *Node) handedOver(before, d *directory.Topology) map[directory.IncarnationID]*RecoveredState {
	shards := map[directory.IncarnationID][]int{}
	for i, a := range d.Assignments {
		if a.Primary == d.Self && a.FromSwitchover() && (i >= len(before.Assignments) || before.Assignments[i].Epoch != a.Epoch) {
			shards[a.PromotedFrom] = append(shards[a.PromotedFrom], i)
		}
	}
	if n.o.HandedOver == nil {
		return nil
	}
	all := map[directory.IncarnationID]*RecoveredState{}
	for of, list := range shards { // the order has no effect
		found := n.o.HandedOver(of, list)
		for i, s := range found {
			s.Epoch = d.Assignments[i].Epoch
			found[i] = s
		}
		all[of] = &RecoveredState{shards: found}
	}
	return all
}

// drop frees data that is not the shard's any more.
func (k *Kept) drop() {
	if k.Data != nil {
		k.Data.Close()
		k.Past.Came(k.Shard)
	}
}
