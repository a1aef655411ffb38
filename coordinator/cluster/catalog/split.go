package catalog

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// A split is a move of a shard's upper slots. The parent keeps its number and its lower slots. The child receives the
// next unused number when the split commits, so only one split runs at a time, and an abort leaves no gap.

// NewSplitBegin returns an entry that starts moving a shard's slots from at onward to a new shard on the member
// targetID, provided that the shard is still at the given epoch. The given members become the new shard's replicas.
// The leader chooses what an operator leaves out; see RoomCheck. NewMoveCommit or NewMoveAbort ends the split.
func NewSplitBegin(shard int, epoch uint64, at int, targetID string, replicas ...topology.MemberNumber) *Entry {
	e := NewMoveBegin(shard, epoch, targetID, replicas...)
	e.GetMoveBegin().SplitAt = uint32(at)
	return e
}

// MiddleSlot returns the slot that halves a shard's range. The error is UnknownShard if the shard does not exist,
// and SingleSlot if it has only one slot.
func (s *State) MiddleSlot(shard int) (int, error) {
	if shard < 0 || shard >= len(s.shards) {
		return 0, UnknownShard
	}
	first, count := s.slots.Range(shard)
	if count == 1 {
		return 0, SingleSlot
	}
	return first + count/2, nil
}

// divides reports whether splitting a shard at the given slot leaves slots on both sides.
func (s *State) divides(shard, at int) bool {
	first, count := s.slots.Range(shard)
	return first < at && at < first+count
}

// upperShare returns the part of a shard's total that its slots from at onward would have if all slots were equal.
func (s *State) upperShare(shard, at int, total int64) int64 {
	first, count := s.slots.Range(shard)
	upper, all := int64(first+count-at), int64(count)
	return total/all*upper + total%all*upper/all // Dividing first avoids an overflow.
}

// splitting returns the shard that is being split, or -1 if there is none.
func (s *State) splitting() int {
	return slices.IndexFunc(s.shards, func(sh shard) bool { return sh.SplitAt != 0 })
}

// checkSplit returns the reason, if any, why shard i cannot be split at the given slot now.
func (s *State) checkSplit(i, at int) Refusal {
	switch sh := &s.shards[i]; {
	case !s.divides(i, at):
		return Malformed
	case len(s.shards) >= MaxShards:
		return TooManyShards
	case s.splitting() >= 0:
		return Splitting
	case sh.PreferredPrimary != 0 || s.ByNumber(sh.Primary).State != topology.Up:
		return HandoffPending
	case s.awaitsReplicas(sh):
		return NotReplicated
	}
	return Accepted
}

// awaitsReplicas reports whether a split of sh must wait for its replicas. The commit of a split overwrites the shard's
// Origin, which a replica needs in order to follow the last change of primary, so the shard must be fully replicated
// first. The commit also clears the list of stale members, whose copies are of no use to the child, so those that are
// not down must catch up first. The result is false if the cluster cannot have replicas.
func (s *State) awaitsReplicas(sh *shard) bool {
	primary := s.ByNumber(sh.Primary)
	possible := sh.InSync.Len() > 1 ||
		s.ReplicationFactor() > 1 && s.find(func(m *Member) bool { return m != primary && !m.Witness }) != nil
	return possible && (sh.IsUnderReplicated() || sh.Stale.Filter(s.isNotDown).Len() > 0)
}

// commitSplit narrows shard i and adds its child. Both get the parent's next epoch, so the catalog refuses a switchover
// or a new in-sync replica that was proposed for the undivided shard. The child is fully replicated, as after a move.
//
// It aborts the split instead if a replica of the parent has become stale, or if the target is stopping, because it may
// already have handed off its shards.
func (s *State) commitSplit(i int) Result {
	parent := &s.shards[i]
	target := s.ByNumber(parent.MoveTarget)
	if s.awaitsReplicas(parent) || target.State != topology.Up {
		parent.endMove()
		return changed()
	}
	slots, err := topology.NewSlots(append(slices.Clone(s.slots.Firsts()), uint32(parent.SplitAt)))
	if err != nil {
		return refuse(Malformed)
	}
	s.advanceLogVersions(parent.Primary, target.Number)
	parent.Epoch++
	child := shard{keys: s.upperShare(i, parent.SplitAt, parent.keys), Assignment: topology.Assignment{
		Primary: parent.MoveTarget, Epoch: parent.Epoch, SinceEpoch: parent.Epoch, SourceMoveID: parent.MoveID,
		Origin: topology.Origin{Kind: topology.OriginMoved}, MoveReason: parent.MoveReason, LostAt: parent.LostAt,
	}}
	child.startSet(s.arrivedOn(parent))
	parent.Stale = topology.MemberSet{}
	parent.keys -= child.keys
	parent.Origin = topology.Origin{Kind: topology.OriginRetained}
	parent.endMove()
	s.slots, s.shards = slots.WithKeyPatterns(s.slots.KeyPatterns()), append(s.shards, child)
	s.voidRecoveryPoint() // A rollback cannot undo a split, because shards never merge.
	return changed()
}
