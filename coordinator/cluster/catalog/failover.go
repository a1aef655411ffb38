package catalog

import (
	"fmt"
	"math"
	"slices"

	"github.com/troupedb/troupe/actors/clusterversion"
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
		return HeartbeatInfo{MaxClusterVersion: clusterversion.Current}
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

// readyCandidates returns those of the candidates that may replace m right now, because they are responsive and are not
// shutting down. It leaves out the restored replicas unless they are needed.
//
// If one of the other candidates has the only replica of a shard, the result is nil, so that the failover waits until
// that member responds or is down. A new leader may simply not have received its heartbeat yet.
func (v *View) readyCandidates(s *State, m *Member, candidates []*Member) []*Member {
	return s.prefer(m, s.narrow(m, candidates, both(v.responsive, s.isRunning)), m.keptRunning)
}

// failoverEntry returns the entry that transfers m's shards to the candidates. The caller sets processExited if it
// knows that m's process has exited, in which case m need not be marked down first.
func (v *View) failoverEntry(s *State, m *Member, candidates []*Member, processExited bool) *Entry {
	e := NewFailover(m, candidates, processExited, v.Loads.Keys(s, m.Number), v.At)
	e.GetFailover().Partial = !s.canReplace(m, candidates)
	if age := v.lastHeartbeat(m).Age; age < math.MaxInt64 {
		e.GetFailover().UnresponsiveMillis = age
	}
	return e
}

// failoverActions proposes a failover for each down member whose shards all have a replica. If a shard exists only on
// the down member, the cluster waits for the member to return or for an operator to remove it (see NewRemove).
func (c *Controller) failoverActions(s *State, v View) (actions []Action) {
	for i := range s.members {
		m := &s.members[i]
		if alreadyFailedOver := m.Incarnation == 0; m.State != topology.Down || alreadyFailedOver {
			continue
		}
		isDue := func(replica *Member) bool {
			return m.keptRunning(replica) || c.hasWaitedForPrimary(s, v, replica, m) || v.Loads.isUnreadable(m)
		}
		if candidates := v.readyCandidates(s, m, s.candidates(m, isDue)); s.canReplace(m, candidates) {
			// The description includes the version. If the version changes, the next attempt is then not suppressed as
			// a repeat.
			actions = append(actions, Propose{
				v.failoverEntry(s, m, candidates, false),
				fmt.Sprintf("promote members %v for member %d, incarnation ID %d, log version %d",
					numbersOf(candidates), m.Number, m.IncarnationID, m.LogVersion),
			})
		}
	}
	return actions
}

func numbersOf(members []*Member) (numbers []topology.MemberNumber) {
	for _, m := range members {
		numbers = append(numbers, m.Number)
	}
	return numbers
}

// EarlyFailover returns the entry that promotes m's replicas without waiting for its catalog lease to expire. It
// returns nil if that is unsafe, or if the member that suspects m is not a candidate.
func (s *State) EarlyFailover(m, suspecting *Member, v View) *Entry {
	candidates := s.candidates(m, func(replica *Member) bool { return canBePromotedEarly(m, replica) })
	if !slices.Contains(candidates, suspecting) || !s.canFailOverEarly(m, candidates) {
		return nil
	}
	e := v.failoverEntry(s, m, candidates, false)
	e.GetFailover().Early = true
	return e
}

// canBePromotedEarly reports whether one of m's replicas may take part in an early failover. A node that is shutting
// down does not, because the whole cluster may be stopping.
func canBePromotedEarly(m, replica *Member) bool {
	return replica.State == topology.Up && m.keptRunning(replica)
}

// canFailOverEarly reports whether the candidates may replace m while m may still be running. m can neither commit nor
// read without each of its in-sync replicas.
func (s *State) canFailOverEarly(m *Member, candidates []*Member) bool {
	return m.State == topology.Up && s.ShardCount(m.Number) > 0 && s.canReplace(m, candidates) &&
		!slices.ContainsFunc(candidates, func(replica *Member) bool { return !canBePromotedEarly(m, replica) })
}

// Stranded returns the members that may be unable to renew their leases, and whose shards will not fail over. Either
// one of their shards has no replica, or their heartbeats still arrive although they do not respond to the leader.
func (s *State) Stranded(v View) (members []topology.Member) {
	for i := range s.members {
		m := &s.members[i]
		var stranded bool
		if v.responsive(m) && m.State != topology.Down {
			stranded = slices.ContainsFunc(v.Raft.Peers, func(p Peer) bool { return p.ID == m.RaftID && !p.Active })
		} else {
			stranded = !s.CanFailOver(m)
		}
		if stranded && s.ShardCount(m.Number) > 0 {
			members = append(members, m.Member)
		}
	}
	return members
}

// ShouldFailOverPartitioned reports whether m, which has lost all of its peer connections but can still send control
// messages to the leader, should fail over to live replicas that hold all of its shards. The alternative is for m to
// continue alone and acknowledge writes that exist nowhere else. The result is false if there is only one other live
// member, because it is then unclear which of the two is partitioned.
func (s *State) ShouldFailOverPartitioned(m *Member, v View) bool {
	observers, _ := s.PortObservers(m, v)
	return observers != nil
}

// PortObservers returns the responsive members that can tell whether m's peer port is reachable, and the replicas that
// would replace m. Both are nil unless there are at least two observers, and those replicas hold all of m's shards.
func (s *State) PortObservers(m *Member, v View) (observers, successors []*Member) {
	for i := range s.members {
		if other := &s.members[i]; other != m && other.State != topology.Down && v.responsive(other) {
			observers = append(observers, other)
		}
	}
	successors = s.candidates(m, both(m.keptRunning, both(v.responsive, s.isRunning)))
	if len(observers) < 2 || !s.canReplace(m, successors) {
		return nil, nil
	}
	return observers, successors
}
