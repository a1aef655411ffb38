package catalog

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/placement"
)

// With three copies or more, a process may have the logs of both a dead owner and its heir. It has the shards that were taken over
// without being given them again, so it can take over from the heir in turn. It is their holder while other copies are filled.

type incarnationSet = [topology.MaxReplicationFactor - 1]topology.IncarnationID

// shared returns the holders of a shard that heir takes over.
func (s *State) survivingReplicas(p *shard, failed, promoted *Member) (all incarnationSet) {
	for i, c := range promoted.InSync {
		if slices.Contains(failed.InSync[:], c) && p.ReplicatedOn(c.IncarnationID) {
			all[i] = c.IncarnationID
		}
	}
	return all
}

// hold notes that a copy of the owner's log has these shards, and tells whether that is news.
func (s *State) addSurvivingReplica(primary *Member, replica topology.IncarnationID, present map[int]bool) (added bool) {
	for i := range present { // the order has no effect
		p := &s.shards[i]
		if free := slices.Index(p.SurvivingReplicas[:], 0); !p.ReplicatedOn(replica) && free >= 0 {
			p.SurvivingReplicas[free], added = replica, true
			// The shard stays Bare until the primary proposes NewCovered, because an earlier holder may have it only in
			// its replica of the dead process, which it frees as soon as the shard is no longer Bare.
			p.UnderReplicated = true
		}
	}
	return added
}

// pruneHolders removes holders that are no copies any more, and those of shards that all copies have.
func (s *State) pruneSurvivingReplicas() {
	for i := range s.shards {
		p := &s.shards[i]
		for at, replica := range p.SurvivingReplicas {
			is := func(c topology.Replica) bool { return c.IncarnationID == replica }
			if replica != 0 && (!p.UnderReplicated || !slices.ContainsFunc(s.ByNumber(p.Primary).InSync[:], is)) {
				p.SurvivingReplicas[at] = 0
			}
		}
	}
}

// lacks returns how many shards of m are not in the copy that by has.
func (s *State) missingShards(m, replica *Member) (count int) {
	for i := range s.shards {
		if p := &s.shards[i]; p.Primary == m.Number && !p.ReplicatedOn(replica.IncarnationID) {
			count++
		}
	}
	return count
}

// drawbacks returns what speaks against by as the heir of m, the gravest first.
func (s *State) promotionCost(m, replica *Member) []int {
	leaving, unshared, shared, ringDistance := 0, 0, 0, 0
	if replica.Leaving {
		leaving = 1
	}
	for _, c := range m.InSync {
		switch {
		case c.Member == 0:
		case slices.Contains(replica.InSync[:], c):
			shared++
		default:
			unshared++
		}
	}
	if shared == 0 {
		ringDistance = s.ringDistance(m, replica)
	}
	return []int{s.missingShards(m, replica), leaving, unshared, ringDistance}
}

// distance tells how many members come before by as partners of m. The first one is to have the others as its own partners. If it has not
// it has dropped them, as they have failed.
func (s *State) ringDistance(m, replica *Member) int {
	return slices.Index(append(placement.Replicas(s.topologyMembers(), m.Number, len(s.members)), replica.Number), replica.Number)
}

// listed returns the members as a directory has them.
func (s *State) topologyMembers() []topology.Member {
	members := make([]topology.Member, len(s.members))
	for i := range s.members {
		members[i] = s.members[i].Member
	}
	return members
}

// lastHeir is State.Heir for a member that an operator gives up. Then a copy on a disk counts too, and after
// that a stale replica.
func (s *State) lastResortCandidate(m *Member, eligible func(*Member) bool) *Member {
	chosen := s.stableCandidate(m, eligible)
	if replica := s.ByNumber(m.DiskReplica); chosen == nil && replica != nil && replica.State != topology.Down {
		return replica
	}
	return cmp.Or(chosen, s.staleCandidate(m, nil))
}
