package catalog

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// Each shard has an in-sync set and a list of stale members; see topology.Assignment. A primary waits for the same
// replicas for all of its shards, because they share one log. Member.InSync lists those replicas.
//
// Invariants:
//
//   - S1. A set consists of the primary, which comes first, and some of the replicas that the primary waits for.
//   - S2. Inherited is a subset of those replicas.
//   - S3. A stale member is not in the set, and a full set has no stale members.

// replicas returns the members that m waits for.
func (m *Member) replicas() (replicas topology.MemberSet) {
	for _, replica := range m.InSync {
		replicas = replicas.With(replica.Member)
	}
	return replicas
}

// startSet gives a new set to a shard that has arrived in a move. The primary's replicas have the shard too, because
// the primary logs the move, and does not add a replica that has missed the beginning of that move.
func (sh *shard) startSet(primary *Member) {
	sh.InSync = topology.NewMemberSet(primary.Number).With(primary.replicas().Members()...)
	sh.Inherited, sh.Stale = topology.MemberSet{}, topology.MemberSet{}
}

// inheritSet gives a new set to a shard that starts from a copy. It consists of the new primary and the given holders
// of the same copy, provided that the new primary already waits for them. The rest of the old set becomes stale.
func (sh *shard) inheritSet(primary *Member, holders topology.MemberSet) {
	former := sh.InSync.With(sh.Stale.Members()...)
	sh.Inherited = holders.Filter(primary.replicas().Contains)
	sh.InSync = topology.NewMemberSet(primary.Number).With(sh.Inherited.Members()...)
	sh.Stale = former.Filter(func(n topology.MemberNumber) bool { return !sh.InSync.Contains(n) })
}

// clearSet records that only the primary holds the shard.
func (sh *shard) clearSet() {
	sh.InSync = topology.NewMemberSet(sh.Primary)
	sh.Inherited, sh.Stale = topology.MemberSet{}, topology.MemberSet{}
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
		sh.InSync, sh.Inherited, sh.Stale = sh.InSync.Without(n), sh.Inherited.Without(n), sh.Stale.Without(n)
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

// isUnderReplicated calls topology.Assignment.IsUnderReplicated.
func (s *State) isUnderReplicated(sh *shard) bool {
	return sh.IsUnderReplicated(&s.ByNumber(sh.Primary).Member)
}

// pruneSets restores S1 to S3 after an entry. The replicas that their primary no longer waits for become stale, and the
// stale members of a full set may free their copies.
func (s *State) pruneSets() {
	factor := s.ReplicationFactor()
	for i := range s.shards {
		sh := &s.shards[i]
		replicas := s.ByNumber(sh.Primary).replicas()
		for _, n := range slices.Backward(sh.InSync.Members()) {
			if !replicas.Contains(n) {
				sh.demote(n)
			}
		}
		if sh.InSync.Len() >= factor {
			sh.Stale = topology.MemberSet{}
		}
	}
}

// checkSets verifies S1 to S3 for shard i, whose primary must be a member.
func (s *State) checkSets(i int) error {
	sh := &s.shards[i]
	primary, replicas := s.ByNumber(sh.Primary), sh.InSync.Without(sh.Primary)
	canBeStale := func(n topology.MemberNumber) bool {
		return s.ByNumber(n) != nil && !sh.InSync.Contains(n) && sh.InSync.Len() < s.ReplicationFactor()
	}
	switch {
	case sh.InSync[0] != sh.Primary || replicas.Filter(primary.replicas().Contains) != replicas:
		return fmt.Errorf("shard %d: invalid in-sync set %v", i, sh.InSync.Members())
	case sh.Inherited.Filter(replicas.Contains) != sh.Inherited:
		return fmt.Errorf("shard %d: invalid inherited replicas %v", i, sh.Inherited.Members())
	case sh.Stale.Filter(canBeStale) != sh.Stale:
		return fmt.Errorf("shard %d: invalid stale members %v", i, sh.Stale.Members())
	}
	return nil
}
