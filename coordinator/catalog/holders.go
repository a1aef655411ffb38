package catalog

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/placement"
)

// With three copies or more, a process may have the logs of both a dead owner and its heir. It has the shards that were taken over
// without being given them again, so it can take over from the heir in turn. It is their holder while other copies are filled.

type holders = [directory.MaxReplicationFactor - 1]directory.IncarnationID

// shared returns the holders of a shard that heir takes over.
func (s *State) survivingReplicas(p *shard, dead, promoted *Member) (all holders) {
	for i, c := range promoted.InSync {
		if slices.Contains(dead.InSync[:], c) && p.ReplicatedOn(c.IncarnationID) {
			all[i] = c.IncarnationID
		}
	}
	return all
}

// hold notes that a copy of the owner's log has these shards, and tells whether that is news.
func (s *State) addSurvivingReplica(primary *Member, by directory.IncarnationID, has map[int]bool) (news bool) {
	for i := range has { // the order has no effect
		p := &s.shards[i]
		if free := slices.Index(p.SurvivingReplicas[:], 0); !p.ReplicatedOn(by) && free >= 0 {
			p.SurvivingReplicas[free], news = by, true
			// The shard stays Bare until the primary proposes NewCovered, because an earlier holder may have it only in
			// its replica of the dead process, which it frees as soon as the shard is no longer Bare.
			p.UnderReplicated = true
		}
	}
	return news
}

// pruneHolders removes holders that are no copies any more, and those of shards that all copies have.
func (s *State) pruneSurvivingReplicas() {
	for i := range s.shards {
		p := &s.shards[i]
		for at, by := range p.SurvivingReplicas {
			is := func(c directory.Replica) bool { return c.IncarnationID == by }
			if by != 0 && (!p.UnderReplicated || !slices.ContainsFunc(s.ByNumber(p.Primary).InSync[:], is)) {
				p.SurvivingReplicas[at] = 0
			}
		}
	}
}

// lacks returns how many shards of m are not in the copy that by has.
func (s *State) missingShards(m, by *Member) (count int) {
	for i := range s.shards {
		if p := &s.shards[i]; p.Primary == m.Number && !p.ReplicatedOn(by.IncarnationID) {
			count++
		}
	}
	return count
}

// drawbacks returns what speaks against by as the heir of m, the gravest first.
func (s *State) promotionCost(m, by *Member) []int {
	leaves, apart, holders, far := 0, 0, 0, 0
	if by.Leaving {
		leaves = 1
	}
	for _, c := range m.InSync {
		switch {
		case c.Member == 0:
		case slices.Contains(by.InSync[:], c):
			holders++
		default:
			apart++
		}
	}
	if holders == 0 {
		far = s.ringDistance(m, by)
	}
	return []int{s.missingShards(m, by), leaves, apart, far}
}

// distance tells how many members come before by as partners of m. The first one is to have the others as its own partners. If it has not
// it has dropped them, as they have failed.
func (s *State) ringDistance(m, by *Member) int {
	return slices.Index(append(placement.Replicas(s.topologyMembers(), m.Number, len(s.members)), by.Number), by.Number)
}

// listed returns the members as a directory has them.
func (s *State) topologyMembers() []directory.Member {
	members := make([]directory.Member, len(s.members))
	for i := range s.members {
		members[i] = s.members[i].Member
	}
	return members
}

// lastHeir is State.Heir for a member that an operator gives up. Then a copy on a disk counts too, and after
// that a stale replica.
func (s *State) lastResortCandidate(m *Member, fit func(*Member) bool) *Member {
	heir := s.stableCandidate(m, fit)
	if by := s.ByNumber(m.DiskReplica); heir == nil && by != nil && by.State != directory.Down {
		return by
	}
	return cmp.Or(heir, s.staleHeir(m, nil))
}
