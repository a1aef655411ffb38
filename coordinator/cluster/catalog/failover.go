package catalog

import (
	"fmt"
	"math"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// maxCandidateHeartbeatAgeMillis is how recent a replica's last heartbeat must be for the replica to be promoted. It
// keeps the leader from promoting a replica that has failed together with its primary. The limit is in milliseconds,
// and it tolerates one lost or late heartbeat.
const maxCandidateHeartbeatAgeMillis = 2*HeartbeatInterval + 100

// lastHeartbeat returns m's latest heartbeat. If there is none, the result has an Age of math.MaxInt64. If the view
// does not track heartbeats, the result has an Age of 0, so every member counts as responsive.
func (v *View) lastHeartbeat(m *Member) HeartbeatInfo {
	if v.LastHeartbeat == nil {
		return HeartbeatInfo{MaxClusterVersion: ClusterVersion}
	}
	if info, ok := v.LastHeartbeat(m); ok {
		return info
	}
	return HeartbeatInfo{Age: math.MaxInt64}
}

// responsive reports whether m has sent a heartbeat recently enough to be promoted.
func (v *View) responsive(m *Member) bool {
	return v.lastHeartbeat(m).Age <= maxCandidateHeartbeatAgeMillis
}

// promotionFilter returns a predicate that accepts those of the considered replicas that may replace m right now. A
// replica must be responsive, must not be shutting down, and must rank as high as the best candidate.
//
// If the best candidate is unresponsive but not down, the failover waits for it. A new leader may simply not have
// received its heartbeat yet, and a lower-ranked candidate may lack shards, or share no replica with m. In the second
// case, it would hold the only copy of the shards until a full sync (see inheritSet).
func (v *View) promotionFilter(s *State, m *Member, considered func(*Member) bool) func(*Member) bool {
	best := s.candidatePreferringRunning(m, considered)
	return func(replica *Member) bool {
		return considered(replica) && v.responsive(replica) && !s.mayHaveStopped(replica) &&
			slices.Equal(s.promotionCost(m, replica), s.promotionCost(m, best))
	}
}

// candidatePreferringRunning returns the best replica to promote in place of m, preferring members that are certainly
// still running. It considers a member that may have stopped only if no other candidate holds all of m's shards.
func (s *State) candidatePreferringRunning(m *Member, eligible func(*Member) bool) *Member {
	chosen, complete := s.bestReplica(m, both(s.isRunning, eligible))
	if !complete {
		chosen, _ = s.bestReplica(m, eligible)
	}
	return chosen
}

// failoverEntry returns the entry that transfers m's shards to promoted. The caller sets processExited if it knows that
// m's process has exited, in which case m need not be marked down first.
func (v *View) failoverEntry(s *State, m, promoted *Member, processExited bool) *Entry {
	e := NewFailover(m, promoted, processExited, v.Loads.Keys(s, m.Number), v.At)
	if age := v.lastHeartbeat(m).Age; age < math.MaxInt64 {
		e.GetFailover().UnresponsiveMillis = age
	}
	return e
}

// failoverActions proposes a failover for each down member whose shards are all held by one replica. If a shard exists
// only on the down member, the cluster waits for the member to return or for an operator to remove it (see NewRemove).
func (c *Controller) failoverActions(s *State, v View) (actions []Action) {
	for i := range s.members {
		m := &s.members[i]
		if alreadyFailedOver := m.Incarnation == 0; m.State != topology.Down || alreadyFailedOver {
			continue
		}
		isDue := func(replica *Member) bool {
			return m.HasInSyncReplica(&replica.Member) || c.hasWaitedForPrimary(s, replica, v.Now)
		}
		if promoted, complete := s.bestReplica(m, v.promotionFilter(s, m, isDue)); complete {
			// The description includes the version. If the version changes, the next attempt is then not suppressed as
			// a repeat.
			actions = append(actions, Propose{
				v.failoverEntry(s, m, promoted, false),
				fmt.Sprintf("promote member %d for member %d, incarnation ID %d, log version %d",
					promoted.Number, m.Number, m.IncarnationID, m.LogVersion),
			})
		}
	}
	return actions
}

// EarlyFailover returns the entry that promotes replica without waiting for m's catalog lease to expire. It returns nil
// unless that is safe and replica is the best candidate. replica is the member that suspects m, so the suspicions of
// m's other replicas have no effect.
func (s *State) EarlyFailover(m, replica *Member, v View) *Entry {
	if best, _ := s.PromotionCandidate(m, nil); best == nil || best != replica || !s.canFailOverEarly(m, replica) {
		return nil
	}
	e := v.failoverEntry(s, m, replica, false)
	e.GetFailover().Early = true
	return e
}

// canFailOverEarly reports whether replica may replace m while m may still be running. m can neither commit nor read
// without an in-sync replica. A node that is shutting down takes no part, because the whole cluster may be stopping.
func (s *State) canFailOverEarly(m, replica *Member) bool {
	return m.State == topology.Up && replica.State == topology.Up && m.HasInSyncReplica(&replica.Member) &&
		s.ShardCount(m.Number) > 0 && s.missingShards(m, replica) == 0
}

// Stranded returns the members that may be unable to renew their leases, and whose shards will not fail over. Either
// they have no complete replica, or their heartbeats still arrive although they do not respond to the leader.
func (s *State) Stranded(v View) (members []topology.Member) {
	for i := range s.members {
		m := &s.members[i]
		_, complete := s.PromotionCandidate(m, nil)
		stranded := !complete
		if v.responsive(m) && m.State != topology.Down {
			stranded = slices.ContainsFunc(v.Raft.Peers, func(p Peer) bool { return p.ID == m.RaftID && !p.Active })
		}
		if stranded && s.ShardCount(m.Number) > 0 {
			members = append(members, m.Member)
		}
	}
	return members
}

// ShouldFailOverPartitioned reports whether m, which has lost all of its peer connections but can still send control
// messages to the leader, should fail over to a live replica that holds all of its shards. The alternative is for m to
// continue alone and acknowledge writes that exist nowhere else. The result is false if there is only one other live
// member, because it is then unclear which of the two is partitioned.
func (s *State) ShouldFailOverPartitioned(m *Member, v View) bool {
	others := 0
	for i := range s.members {
		if other := &s.members[i]; other != m && other.State != topology.Down && v.responsive(other) {
			others++
		}
	}
	promoted, complete := s.PromotionCandidate(m, func(replica *Member) bool {
		return v.responsive(replica) && !s.mayHaveStopped(replica)
	})
	return promoted != nil && complete && others > 1
}
