package catalog

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/placement"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// applyMoveBegin starts moving a shard. The move's ID is the index of its entry, which makes it unique.
func (s *State) applyMoveBegin(e *troupev1.CatalogMoveBegin) Result {
	if int(e.GetShard()) >= len(s.shards) {
		return refuse(UnknownShard)
	}
	p, to := &s.shards[e.GetShard()], s.ByID(string(e.GetTo()))
	switch {
	case p.Epoch != e.GetEpoch():
		return refuse(StaleEpoch)
	case to == nil:
		return refuse(UnknownMember)
	case p.MoveTarget == to.Number:
		return Result{Move: p.MoveID}
	case p.MoveTarget != 0:
		return refuse(Moving)
	case !to.AcceptsShards() || to.Number == p.Primary:
		return refuse(IneligibleTarget)
	case s.ByNumber(p.Primary).State == topology.Down:
		return refuse(SourceDown)
	}
	p.MoveTarget, p.MoveID, p.MoveReason = to.Number, s.applied, uint8(e.GetReason())
	return Result{Changed: true, Move: p.MoveID}
}

// findMove returns shard i if the given move is in progress on it.
func (s *State) findMove(i uint32, move uint64) (*shard, Refusal) {
	switch {
	case int(i) >= len(s.shards):
		return nil, UnknownShard
	case s.shards[i].MoveTarget == 0 || s.shards[i].MoveID != move:
		return nil, NotMoving
	}
	return &s.shards[i], Accepted
}

// applyMoveCommit makes the move's target the shard's primary. The target holds all of the data, so the source does not
// need to be up.
func (s *State) applyMoveCommit(e *troupev1.CatalogMoveCommit) Result {
	p, refused := s.findMove(e.GetShard(), e.GetMove())
	switch {
	case refused != Accepted:
		return refuse(refused)
	case s.ByNumber(p.MoveTarget).State == topology.Down:
		return refuse(IneligibleTarget)
	}
	// The shard is fully replicated, because the target's log contains all of its data and the target adds no replica
	// that missed the start of the move.
	p.PromotedFrom, p.PreferredPrimary, p.UnderReplicated = 0, 0, false
	p.SurvivingReplicas = incarnationSet{}
	p.Epoch++
	p.SinceEpoch, p.SourceMoveID = p.Epoch, p.MoveID
	p.Primary, p.MoveTarget, p.MoveID = p.MoveTarget, 0, 0
	return changed()
}

// applyMoveAbort cancels a move. The shard's primary and epoch do not change.
func (s *State) applyMoveAbort(e *troupev1.CatalogMoveAbort) Result {
	p, refused := s.findMove(e.GetShard(), e.GetMove())
	if refused != Accepted {
		return refuse(refused)
	}
	p.MoveTarget, p.MoveID = 0, 0
	return changed()
}

// MoveReducesReplication reports whether a shard would have fewer replicas after the move, because not all of the
// target's replicas are in sync yet.
func (s *State) MoveReducesReplication(from, to *Member) bool {
	wanted := len(placement.Replicas(s.topologyMembers(), to.Number, s.ReplicationFactor()-1))
	return to.inSyncCount() < min(from.inSyncCount(), wanted)
}
