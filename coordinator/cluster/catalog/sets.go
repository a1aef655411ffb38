package catalog

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// Each shard has an in-sync set and a list of stale members; see topology.Assignment. A primary waits for the replicas
// of all of its shards together, because the shards share one log. Member.InSync lists those replicas.
//
// Invariants:
//
//   - S1. A set consists of the primary, which comes first, some of the replicas that the primary waits for, and the
//     unlinked replicas.
//   - S2. Inherited is a subset of the set's replicas. Unlinked is a subset of Inherited, whose members are not down,
//     have not restarted, and are not waited for. It gains members only when an epoch begins.
//   - S3. A stale member is not in the set, and a full set has no stale members.
//   - S5. A member leaves a set only if it has failed or stops, its primary has restarted, or the set is full without
//     it.

// waitsFor reports whether member n is in the in-sync set of m's log, with any of its incarnations.
func (m *Member) waitsFor(n topology.MemberNumber) bool { return m.InSyncReplicaOn(n).Member != 0 }

// startSet gives a new set to a shard that has arrived in a move. The replicas of the move have the shard too, because
// the primary has waited for them since before it logged the first data.
func (sh *shard) startSet(replicas topology.MemberSet) {
	sh.clearSet()
	sh.InSync, sh.Wanted = sh.InSync.With(replicas.Members()...), replicas
}

// inheritSet makes primary the primary of a shard that starts from a copy. The new set consists of the primary and the
// given holders of the same copy. The rest of the old set becomes stale.
func (sh *shard) inheritSet(primary *Member, holders topology.MemberSet) {
	former := sh.InSync.With(sh.Stale.Members()...)
	sh.Primary, sh.Wanted = primary.Number, sh.Wanted.Without(primary.Number)
	sh.Inherited = holders.Without(primary.Number)
	sh.Unlinked = sh.Inherited.Filter(func(n topology.MemberNumber) bool { return !primary.waitsFor(n) })
	sh.InSync = topology.NewMemberSet(primary.Number).With(sh.Inherited.Members()...)
	sh.Stale = former.Filter(func(n topology.MemberNumber) bool { return !sh.InSync.Contains(n) })
}

// retainedReplicas returns the holders of a shard that can stay in its in-sync set under a new primary. A holder is
// excluded if the new primary still lists an earlier incarnation of it, because the primary is about to drop it.
func (s *State) retainedReplicas(primary *Member, holders topology.MemberSet) topology.MemberSet {
	return holders.Filter(func(n topology.MemberNumber) bool {
		return !primary.HasRestoredReplica(&s.ByNumber(n).Member)
	})
}

// clearSet records that only the primary holds the shard.
func (sh *shard) clearSet() {
	sh.InSync, sh.Wanted = topology.NewMemberSet(sh.Primary), sh.Wanted.Without(sh.Primary)
	sh.Inherited, sh.Unlinked, sh.Stale = topology.MemberSet{}, topology.MemberSet{}, topology.MemberSet{}
}

// confirm records that a replica has applied the primary's log to the shard, and reports whether the set has changed.
func (sh *shard) confirm(replica topology.MemberNumber) bool {
	if sh.IsConfirmedOn(replica) {
		return false
	}
	sh.InSync = sh.InSync.With(replica)
	sh.Inherited, sh.Stale = sh.Inherited.Without(replica), sh.Stale.Without(replica)
	return true
}

// demote moves a replica from the set to the front of the stale members. It does nothing if it is not in the set.
func (sh *shard) demote(replica topology.MemberNumber) {
	if replica != sh.Primary && sh.InSync.Contains(replica) {
		sh.forget(replica)
		sh.Stale = topology.NewMemberSet(replica).With(sh.Stale.Members()...)
	}
}

// forget records that member n has no copy of the shard. It does nothing for the primary.
func (sh *shard) forget(n topology.MemberNumber) {
	if n != sh.Primary {
		sh.InSync, sh.Stale = sh.InSync.Without(n), sh.Stale.Without(n)
		sh.Inherited, sh.Unlinked = sh.Inherited.Without(n), sh.Unlinked.Without(n)
	}
}

// shardsOf returns the shards whose primary is m.
func (s *State) shardsOf(m *Member) (shards []*shard) {
	for i := range s.shards {
		if sh := &s.shards[i]; sh.Primary == m.Number {
			shards = append(shards, sh)
		}
	}
	return shards
}

// pruneSets restores S1 to S3 after an entry. The replicas that their primary no longer waits for become stale, a set
// gives up the replicas that have been replaced, and the stale members of a full set may free their copies.
func (s *State) pruneSets() {
	factor := s.ReplicationFactor()
	for i := range s.shards {
		sh := &s.shards[i]
		primary := s.ByNumber(sh.Primary)
		sh.Unlinked = sh.Unlinked.Filter(func(n topology.MemberNumber) bool {
			return !primary.waitsFor(n) && s.isNotDown(n)
		})
		for _, n := range slices.Backward(sh.Replicas().Members()) {
			if !primary.waitsFor(n) && !sh.Unlinked.Contains(n) {
				sh.demote(n)
			}
		}
		s.forgetReplaced(sh, factor)
		if sh.InSync.Len() >= factor {
			sh.Stale = topology.MemberSet{}
		}
		sh.rankStale()
		for _, n := range sh.MoveReplicas.Members() {
			if !s.isNotDown(n) {
				s.loseMoveReplica(sh, n)
			}
		}
	}
}

func (s *State) isNotDown(n topology.MemberNumber) bool { return !isDown(s.ByNumber(n)) }

// forgetReplaced removes replicas that are no longer wanted from a set, as long as it stays full of confirmed members
// that are not down. Those that are leaving go first.
func (s *State) forgetReplaced(sh *shard, factor int) {
	if sh.InSync.Len() <= factor || sh.Inherited.Len() > 0 {
		return
	}
	replaced := sh.Replicas().Filter(func(n topology.MemberNumber) bool { return !sh.Wanted.Contains(n) })
	leaving := replaced.Filter(func(n topology.MemberNumber) bool { return s.ByNumber(n).State != topology.Up })
	for _, n := range leaving.With(replaced.Members()...).Members() {
		if sh.InSync.Without(n).Filter(s.isNotDown).Len() >= factor {
			sh.forget(n)
		}
	}
}

// checkSets verifies S1 to S3 for shard i, whose primary and move target must be members.
func (s *State) checkSets(i int) error {
	sh := &s.shards[i]
	primary, replicas := s.ByNumber(sh.Primary), sh.Replicas()
	all := func(set topology.MemberSet, valid func(topology.MemberNumber) bool) bool {
		return set.Filter(valid) == set
	}
	canBeStale := func(n topology.MemberNumber) bool {
		return s.ByNumber(n) != nil && !sh.InSync.Contains(n) && sh.InSync.Len() < s.ReplicationFactor()
	}
	isListedOrUnlinked := func(n topology.MemberNumber) bool {
		return s.canHoldReplica(n) && primary.waitsFor(n) != sh.Unlinked.Contains(n)
	}
	switch {
	case sh.InSync[0] != sh.Primary || !all(replicas, isListedOrUnlinked):
		return fmt.Errorf("shard %d: invalid in-sync set %v", i, sh.InSync.Members())
	case !all(sh.Inherited, replicas.Contains) || !all(sh.Unlinked, sh.Inherited.Contains) ||
		sh.AwaitsLinks() && !sh.Origin.IsPromotion():
		return fmt.Errorf("shard %d: invalid inherited replicas %v", i, sh.Inherited.Members())
	case !all(sh.Stale, canBeStale):
		return fmt.Errorf("shard %d: invalid stale members %v", i, sh.Stale.Members())
	case !all(sh.Wanted, s.canHoldReplica) || sh.Wanted.Contains(sh.Primary):
		return fmt.Errorf("shard %d: invalid wanted replicas %v", i, sh.Wanted.Members())
	case !all(sh.MoveReplicas, s.canHoldReplica) || sh.MoveReplicas.Contains(sh.MoveTarget) ||
		sh.MoveTarget == 0 && sh.MoveReplicas.Len() > 0:
		return fmt.Errorf("shard %d: invalid replicas of a move %v", i, sh.MoveReplicas.Members())
	}
	return nil
}

// canHoldReplica reports whether n is the number of a data node.
func (s *State) canHoldReplica(n topology.MemberNumber) bool {
	m := s.ByNumber(n)
	return m != nil && !m.Witness
}
