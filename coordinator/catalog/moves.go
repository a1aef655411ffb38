package catalog

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/placement"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// moveBegin starts to move a shard. The move's identity is the index of its entry, so it is unique.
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

// move returns the shard, if it is moving under this identity.
func (s *State) findMove(i uint32, move uint64) (*shard, Refusal) {
	switch {
	case int(i) >= len(s.shards):
		return nil, UnknownShard
	case s.shards[i].MoveTarget == 0 || s.shards[i].MoveID != move:
		return nil, NotMoving
	}
	return &s.shards[i], Accepted
}

// moveCommit makes the target the owner of the shard. It has all the data, so it does not matter whether the
// source is still up.
func (s *State) applyMoveCommit(e *troupev1.CatalogMoveCommit) Result {
	p, refused := s.findMove(e.GetShard(), e.GetMove())
	switch {
	case refused != Accepted:
		return refuse(refused)
	case s.ByNumber(p.MoveTarget).State == topology.Down:
		return refuse(IneligibleTarget)
	}
	// The target's log has all of the data, and it adds no copy that lacks the beginning.
	p.PromotedFrom, p.PreferredPrimary, p.UnderReplicated = 0, 0, false
	p.SurvivingReplicas = incarnationSet{}
	p.Epoch++
	p.SinceEpoch, p.SourceMoveID = p.Epoch, p.MoveID
	p.Primary, p.MoveTarget, p.MoveID = p.MoveTarget, 0, 0
	return changed()
}

// moveAbort ends a move. The owner stays, and so does the epoch.
func (s *State) applyMoveAbort(e *troupev1.CatalogMoveAbort) Result {
	p, refused := s.findMove(e.GetShard(), e.GetMove())
	if refused != Accepted {
		return refuse(refused)
	}
	p.MoveTarget, p.MoveID = 0, 0
	return changed()
}

// LessSafe tells whether a shard of from would have fewer copies at to, which does not have all of its own yet.
func (s *State) MoveReducesReplication(from, to *Member) bool {
	wanted := len(placement.Replicas(s.topologyMembers(), to.Number, s.ReplicationFactor()-1))
	return to.inSyncCount() < min(from.inSyncCount(), wanted)
}
