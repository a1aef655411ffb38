package catalog

import (
	"fmt"
	"math"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// maxCandidateHeartbeatAge is how recent a replica's last heartbeat must be for the replica to be promoted. When two
// nodes fail together, this prevents a failover from one to the other. The limit tolerates one lost or late heartbeat.
const maxCandidateHeartbeatAge = 2*HeartbeatInterval + 100

// lastHeartbeat returns m's latest heartbeat. If there is none, its Age is math.MaxInt64.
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
func (v *View) responsive(m *Member) bool { return v.lastHeartbeat(m).Age <= maxCandidateHeartbeatAge }

// promotionFilter returns a predicate that accepts the replicas that may replace m right now. A replica must be
// responsive, must not be shutting down, and must rank as high as the best candidate.
//
// If the best candidate is unresponsive but not down, the failover waits for it. A new leader may simply not have
// received its heartbeat yet, and a lower-ranked candidate may lack shards or have no surviving replica.
func (v *View) promotionFilter(s *State, m *Member) func(*Member) bool {
	best := s.stableCandidate(m, nil)
	return func(replica *Member) bool {
		return v.responsive(replica) && !s.mayHaveStopped(replica) &&
			slices.Equal(s.promotionCost(m, replica), s.promotionCost(m, best))
	}
}

// stableCandidate returns the best replica to promote in place of m, preferring members that are certainly still
// running. It considers a member that may have stopped only if no other candidate holds all of m's shards.
func (s *State) stableCandidate(m *Member, eligible func(*Member) bool) *Member {
	chosen, complete := s.PromotionCandidate(m, func(replica *Member) bool {
		return !s.mayHaveStopped(replica) && (eligible == nil || eligible(replica))
	})
	if !complete {
		chosen, _ = s.PromotionCandidate(m, eligible)
	}
	return chosen
}

// failoverEntry returns the entry that transfers m's shards to promoted. See NewFailover for ended.
func (v *View) failoverEntry(s *State, m, promoted *Member, ended bool) *Entry {
	e := NewFailover(m, promoted, ended, v.Loads.Keys(s, m.Number), v.At)
	if age := v.lastHeartbeat(m).Age; age < math.MaxInt64 {
		e.GetFailover().UnresponsiveMillis = age
	}
	return e
}

// failoverActions proposes a failover for each down member whose shards are all held by one replica. If a shard exists
// only on the down member, the cluster waits for the member to return or for an operator to remove it (see NewRemove).
func failoverActions(s *State, v View) (actions []Action) {
	for i := range s.members {
		m := &s.members[i]
		if m.State != topology.Down || m.Incarnation == 0 {
			continue
		}
		if promoted, complete := s.PromotionCandidate(m, v.promotionFilter(s, m)); promoted != nil && complete {
			actions = append(actions, Propose{
				v.failoverEntry(s, m, promoted, false), fmt.Sprintf("promote member %d for member %d, incarnation %d",
					promoted.Number, m.Number, m.IncarnationID),
			})
		}
	}
	return actions
}

// ShouldFailOverIsolated is called when m reports that it can reach no other node. It reports whether m should fail
// over to a live replica that holds all acknowledged writes. The alternative is for m to continue alone and acknowledge
// writes that exist nowhere else. The result is false if there is only one other live member, because it is then
// unclear which of the two is isolated.
func (s *State) ShouldFailOverIsolated(m *Member, v View) bool {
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
