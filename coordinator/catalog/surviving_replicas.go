package catalog

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/placement"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// incarnationSet lists a shard's surviving replicas. With a replication factor of three or more, a node may replicate
// both a failed primary and its successor. Such a node already holds the successor's new shards, so it can be promoted
// in turn while the other replicas are still receiving a full sync. The same applies after a switchover, where the old
// primary holds the shard too.

type incarnationSet = [topology.MaxReplicationFactor - 1]topology.IncarnationID

// survivingReplicas returns the new primary's replicas that hold sh as of the cut in e, because they also replicated
// the failed primary and have reported. It returns none if the cut is 0, because the nodes cannot tell that from a
// promotion of last resort, after which each of them would keep a different part of the log.
func (s *State) survivingReplicas(
	sh *shard, failed, promoted *Member, e *troupev1.CatalogRecoverLog,
) (surviving incarnationSet) {
	if e.GetCut() == 0 {
		return surviving
	}
	for i, replica := range promoted.InSync {
		if slices.Contains(e.GetReporters(), uint32(replica.IncarnationID)) &&
			sh.replicaHolds(failed, s.ByNumber(replica.Member)) {
			surviving[i] = replica.IncarnationID
		}
	}
	return surviving
}

// holdersAfterSwitchover returns the target's in-sync replicas that hold sh when primary switches it over: its
// replicas, and primary itself unless it is about to stop. It omits the replicas of a shard that is still
// under-replicated, because they may not have caught up with its previous change of primary.
func holdersAfterSwitchover(sh *shard, primary, target *Member) (holders incarnationSet) {
	for i, replica := range target.InSync {
		if replica.IncarnationID == primary.IncarnationID && !primary.Restarting ||
			!sh.UnderReplicated && slices.Contains(primary.InSync[:], replica) {
			holders[i] = replica.IncarnationID
		}
	}
	return holders
}

// addSurvivingReplica records that a replica of primary holds the given shards, and reports whether that changed
// anything.
func (s *State) addSurvivingReplica(
	primary *Member, replica topology.IncarnationID, present map[int]bool,
) (added bool) {
	for i := range present { // Iteration order does not affect the result.
		sh := &s.shards[i]
		if free := slices.Index(sh.SurvivingReplicas[:], 0); !sh.ReplicatedOn(replica) && free >= 0 {
			sh.SurvivingReplicas[free], added = replica, true
			// The shard stays under-replicated until the primary proposes NewMarkReplicated. An earlier surviving
			// replica may hold the shard only as part of the failed incarnation's data, which it frees as soon as
			// UnderReplicated is cleared.
			sh.UnderReplicated = true
		}
	}
	return added
}

// pruneSurvivingReplicas removes surviving replicas that are no longer in sync, and clears the lists of fully
// replicated shards.
func (s *State) pruneSurvivingReplicas() {
	for i := range s.shards {
		sh := &s.shards[i]
		for pos, replica := range sh.SurvivingReplicas {
			if replica != 0 && (!sh.UnderReplicated || !s.ByNumber(sh.Primary).listsInSync(replica)) {
				sh.SurvivingReplicas[pos] = 0
			}
		}
	}
}

// listsInSync reports whether m's in-sync set names an incarnation.
func (m *Member) listsInSync(id topology.IncarnationID) bool {
	return slices.ContainsFunc(m.InSync[:], func(ref topology.Replica) bool { return ref.IncarnationID == id })
}

// missingShards returns the number of m's shards that replica does not hold.
func (s *State) missingShards(m, replica *Member) (count int) {
	for i := range s.shards {
		if sh := &s.shards[i]; sh.Primary == m.Number && !sh.replicaHolds(m, replica) {
			count++
		}
	}
	return count
}

// promotionCost ranks replica as a promotion candidate for m. Costs are compared lexicographically, and lower is
// better. bestReplica describes the criteria.
func (s *State) promotionCost(m, replica *Member) []int {
	restored, leaving, unshared, shared, ringDistance := 0, 0, 0, 0, 0
	if !m.keptRunning(replica) {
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
