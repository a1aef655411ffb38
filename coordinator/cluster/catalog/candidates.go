package catalog

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// listsInSync reports whether m's in-sync set names an incarnation.
func (m *Member) listsInSync(id topology.IncarnationID) bool {
	return slices.ContainsFunc(m.InSync[:], func(ref topology.Replica) bool { return ref.IncarnationID == id })
}

// missingShards returns the number of m's shards that replica does not hold.
func (s *State) missingShards(m, replica *Member) (count int) {
	for i := range s.shards {
		if sh := &s.shards[i]; sh.Primary == m.Number && !sh.InSync.Contains(replica.Number) {
			count++
		}
	}
	return count
}

// promotionCost ranks replica as a promotion candidate for m. Costs are compared lexicographically, and lower is
// better. bestReplica describes the criteria.
func (s *State) promotionCost(m, replica *Member) []int {
	restored, leaving, unshared, shared, ringDistance := 0, 0, 0, 0, 0
	if !m.HasInSyncReplica(&replica.Member) {
		restored = 1
	}
	if replica.Leaving {
		leaving = 1
	}
	for _, ref := range m.InSync {
		switch {
		case ref.Member == 0:
		case slices.Contains(replica.InSync[:], ref):
			shared++
		default:
			unshared++
		}
	}
	if shared == 0 {
		ringDistance = s.ringDistance(m, replica)
	}
	return []int{s.missingShards(m, replica), restored, leaving, unshared, ringDistance}
}

// ringDistance returns replica's position among m's replicas in ring order (see placement.Replicas). It breaks ties
// between candidates that share no replica with m. The first candidate in the ring normally replicates to the later
// candidates. If it shares none of them, it has probably dropped them because they failed, which makes it the best
// choice.
func (s *State) ringDistance(m, replica *Member) int {
	return slices.Index(append(placement.Replicas(s.topologyMembers(), m.Number, len(s.members)), replica.Number),
		replica.Number)
}

// topologyMembers returns the members as they appear in a Topology.
func (s *State) topologyMembers() []topology.Member {
	members := make([]topology.Member, len(s.members))
	for i := range s.members {
		members[i] = s.members[i].Member
	}
	return members
}

// lastResortCandidate returns the replica to promote when m is removed from the cluster. It prefers an in-sync replica,
// which may be a restored one, to a stale replica. The eligible filter applies only to in-sync replicas.
func (s *State) lastResortCandidate(m *Member, eligible func(*Member) bool) *Member {
	return cmp.Or(s.candidatePreferringRunning(m, eligible), s.staleCandidate(m, nil))
}
