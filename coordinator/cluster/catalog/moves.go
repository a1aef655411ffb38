package catalog

import (
	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// applyMoveBegin starts moving or splitting a shard. The move's ID is the index of its entry, which makes it unique.
func (s *State) applyMoveBegin(e *troupev1.CatalogMoveBegin) Result {
	if int(e.GetShard()) >= len(s.shards) {
		return refuse(UnknownShard)
	}
	sh, target := &s.shards[e.GetShard()], s.ByID(string(e.GetTo()))
	splitAt := int(e.GetSplitAt())
	switch {
	case !isReplicaList(e.GetReplicas()):
		return refuse(Malformed)
	case sh.Epoch != e.GetEpoch():
		return refuse(StaleEpoch)
	case target == nil:
		return refuse(UnknownMember)
	case sh.MoveTarget == target.Number && sh.SplitAt == splitAt:
		return Result{Move: sh.MoveID}
	case sh.MoveTarget != 0:
		return refuse(Moving)
	case !target.AcceptsShards() || s.isQuarantined(target) || target.Number == sh.Primary && splitAt == 0:
		return refuse(IneligibleTarget)
	case s.ByNumber(sh.Primary).State == topology.Down:
		return refuse(SourceDown)
	}
	if splitAt != 0 {
		if refused := s.checkSplit(int(e.GetShard()), splitAt); refused != Accepted {
			return refuse(refused)
		}
	}
	sh.MoveTarget, sh.MoveID, sh.SplitAt, sh.MoveReason = target.Number, s.applied, splitAt, uint8(e.GetReason())
	sh.MoveReplicas = decodeMemberSet(e.GetReplicas()).Filter(s.canHoldReplica).Without(target.Number)
	return Result{Changed: true, Move: sh.MoveID}
}

// endMove forgets the move or split in progress, if there is one. That cancels it, unless the caller has committed it.
func (sh *shard) endMove() {
	sh.MoveTarget, sh.MoveID, sh.SplitAt, sh.MoveReplicas = 0, 0, 0, topology.MemberSet{}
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
// need to be up. It aborts the move instead if the shard would have too few replicas.
func (s *State) applyMoveCommit(e *troupev1.CatalogMoveCommit) Result {
	sh, refused := s.findMove(e.GetShard(), e.GetMove())
	switch {
	case refused != Accepted:
		return refuse(refused)
	case s.arrivedOn(sh).Len() < s.replicasNeededToCommit(sh):
		sh.endMove()
		return changed()
	case sh.SplitAt != 0:
		return s.commitSplit(int(e.GetShard()))
	case s.ByNumber(sh.MoveTarget).State != topology.Up: // A stopping node may already have handed off its shards.
		return refuse(IneligibleTarget)
	}
	sh.Epoch++
	sh.Origin, sh.SinceEpoch, sh.SourceMoveID = topology.Origin{Kind: topology.OriginMoved}, sh.Epoch, sh.MoveID
	s.advanceLogVersions(sh.Primary, sh.MoveTarget)
	sh.Primary, sh.PreferredPrimary = sh.MoveTarget, 0
	sh.startSet(s.arrivedOn(sh))
	sh.endMove()
	return changed()
}

// applyMoveAbort cancels a move. The shard's primary and epoch do not change.
func (s *State) applyMoveAbort(e *troupev1.CatalogMoveAbort) Result {
	sh, refused := s.findMove(e.GetShard(), e.GetMove())
	if refused != Accepted {
		return refuse(refused)
	}
	sh.endMove()
	return changed()
}

// arrivedOn returns the replicas that have the data of a completed move.
func (s *State) arrivedOn(sh *shard) topology.MemberSet {
	return sh.MoveReplicas.Filter(s.ByNumber(sh.MoveTarget).waitsFor)
}

// replicasToKeep returns how many replicas a move must give sh, so that it does not lose a copy.
func (s *State) replicasToKeep(sh *shard) int { return min(sh.InSync.Len(), s.ReplicationFactor()) - 1 }

// replicasNeededToCommit is replicasToKeep, unless the source is leaving and the move has named fewer replicas from the
// start, because the remaining members are too few or too full.
func (s *State) replicasNeededToCommit(sh *shard) int {
	if s.ByNumber(sh.Primary).State == topology.Leaving {
		return min(s.replicasToKeep(sh), sh.MoveReplicas.Len())
	}
	return s.replicasToKeep(sh)
}

// loseMoveReplica records that member n misses some of the data of the move of sh, if it is one of its replicas. That
// aborts the move if the shard would lose a copy.
func (s *State) loseMoveReplica(sh *shard, n topology.MemberNumber) {
	if !sh.MoveReplicas.Contains(n) {
		return
	}
	sh.MoveReplicas = sh.MoveReplicas.Without(n)
	if sh.MoveReplicas.Len() < s.replicasToKeep(sh) {
		sh.endMove()
	}
}
