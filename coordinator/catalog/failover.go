package catalog

import (
	"fmt"
	"math"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// heirWithin is how old the last heartbeat of a process may be that is to take over from another one: of two that have
// failed together neither is given what the other had. One heartbeat may be lost, or late.
const maxCandidateHeartbeatAge = 2*HeartbeatInterval + 100

// sign returns what is known of m's process.
func (v *View) lastHeartbeat(m *Member) HeartbeatInfo {
	if v.LastHeartbeat == nil {
		return HeartbeatInfo{MaxClusterVersion: ClusterVersion}
	}
	if s, ok := v.LastHeartbeat(m); ok {
		return s
	}
	return HeartbeatInfo{Age: math.MaxInt64}
}

// fresh tells whether m's process was heard just now.
func (v *View) responsive(m *Member) bool { return v.lastHeartbeat(m).Age <= maxCandidateHeartbeatAge }

// fit returns the test of who may take over from m now: a member that was heard just now and stays, unless a better one is silent and not down. That
// is waited for. A new leader, say, may not have heard it yet, and another heir may have no holder, or lack shards.
func (v *View) promotionFilter(s *State, m *Member) func(*Member) bool {
	best := s.stableCandidate(m, nil)
	return func(replica *Member) bool {
		return v.responsive(replica) && !s.mayHaveStopped(replica) && slices.Equal(s.promotionCost(m, replica), s.promotionCost(m, best))
	}
}

// stayingHeir is State.Heir, but passes over members that end if another one has all shards.
func (s *State) stableCandidate(m *Member, eligible func(*Member) bool) *Member {
	chosen, complete := s.PromotionCandidate(m, func(replica *Member) bool {
		return !s.mayHaveStopped(replica) && (eligible == nil || eligible(replica))
	})
	if !complete {
		chosen, _ = s.PromotionCandidate(m, eligible)
	}
	return chosen
}

// takeOver returns the entry that lets heir take over from m.
func (v *View) failoverEntry(s *State, m, promoted *Member, ended bool) *Entry {
	e := NewFailover(m, promoted, ended, v.Loads.Keys(s, m.Number), v.At)
	if ago := v.lastHeartbeat(m).Age; ago < math.MaxInt64 {
		e.GetFailover().UnresponsiveMillis = ago
	}
	return e
}

// takeOvers gives what members that are down had to those that have copies of it. If a shard's data is at the member only,
// it is waited for, as it may be back: see NewForget.
func failoverActions(s *State, v View) (actions []Action) {
	for i := range s.members {
		m := &s.members[i]
		if m.State != topology.Down || m.Incarnation == 0 {
			continue
		}
		if promoted, complete := s.PromotionCandidate(m, v.promotionFilter(s, m)); promoted != nil && complete {
			actions = append(actions, Propose{v.failoverEntry(s, m, promoted, false), fmt.Sprintf("%d takes over from %d, process %d", promoted.Number, m.Number, m.IncarnationID)})
		}
	}
	return actions
}

// Sick tells whether a member that says it reaches nobody is to be taken down, so that its copy takes over: that is up, and
// has all that was acknowledged. Else the member would go on alone, and what it then acknowledges would be nowhere else.
// With only one other member it is not known which of the two does not reach the other.
func (s *State) ShouldFailOverIsolated(m *Member, v View) bool {
	others := 0
	for i := range s.members {
		if o := &s.members[i]; o != m && o.State != topology.Down && v.responsive(o) {
			others++
		}
	}
	promoted, complete := s.PromotionCandidate(m, func(replica *Member) bool { return v.responsive(replica) && !s.mayHaveStopped(replica) })
	return promoted != nil && complete && others > 1
}
