package catalog

import "github.com/troupedb/troupe/actors/topology"

const (
	// reproposeInterval is how long to wait for a proposal to take effect before assuming that it was lost and
	// repeating it, in milliseconds.
	reproposeInterval = 1000
	// maxHeartbeatAge is how recent a down node's last heartbeat must be for it to be marked up. It tolerates three
	// lost heartbeats.
	maxHeartbeatAge = 4 * HeartbeatInterval
)

// HeartbeatResponse is the leader's response to a heartbeat.
type HeartbeatResponse uint8

// Heartbeat responses.
const (
	// NoResponse means that the leader sends nothing. The node tries again with its next heartbeat.
	NoResponse HeartbeatResponse = iota
	// Ack renews the node's lease.
	Ack
	// UnknownIncarnation means that the catalog does not know this member or this incarnation of it, so the node must
	// join.
	UnknownIncarnation
)

// LeaseManager is the leader's side of the lease protocol. The zero value is the state of a follower.
//
// After proposing to mark a member down, the LeaseManager stops acknowledging that member's heartbeats until the
// proposal is decided, because the entry could be applied at any time. A previous leader may have made such a proposal
// too. The LeaseManager therefore acknowledges no heartbeats until the state has recorded this leader's term. From then
// on, proposals from earlier terms are refused.
type LeaseManager struct {
	term           uint64 // 0 if this node is not the leader
	leadProposedAt int64  // when the Lead entry was last proposed, or 0
	leases         map[string]*leaseState
}

// leaseState is the leader's record of one incarnation's lease.
type leaseState struct {
	incarnation  uint64
	ackedAt      int64 // time of the last acknowledgement, or of a later call to Unanswered
	heartbeatAt  int64 // time of the last heartbeat
	downProposed bool  // a Down entry has been proposed but not yet applied
	down         bool  // the member was down when the state was last checked
	proposedAt   int64 // time of the last Down or Up proposal, or 0 if there was none since the state changed
}

// BecomeLeader starts a term. It assumes that the previous leader has just renewed every member's lease.
func (lm *LeaseManager) BecomeLeader(s *State, term uint64, now int64) {
	*lm = LeaseManager{term: term, leases: map[string]*leaseState{}}
	for i := range s.members {
		lm.leaseOf(&s.members[i], now)
	}
}

// StepDown ends the term.
func (lm *LeaseManager) StepDown() { *lm = LeaseManager{} }

// leaseOf returns m's leaseState, updated to match m's state in the catalog.
func (lm *LeaseManager) leaseOf(m *Member, now int64) *leaseState {
	lease := lm.leases[m.ID]
	if lease == nil || lease.incarnation != m.Incarnation {
		lease = &leaseState{incarnation: m.Incarnation, ackedAt: now, heartbeatAt: now - maxHeartbeatAge}
		lm.leases[m.ID] = lease
	}
	switch down := m.State == topology.Down; {
	case down && !lease.down:
		lease.down, lease.downProposed, lease.proposedAt = true, false, 0
	case !down && lease.down:
		lease.down, lease.proposedAt, lease.ackedAt = false, 0, now
	}
	return lease
}

// Heartbeat processes a heartbeat and returns the response. Between receiving the heartbeat and this call, the leader
// must confirm its leadership and apply all committed entries (ReadIndex).
func (lm *LeaseManager) Heartbeat(s *State, id string, incarnation uint64, now int64) HeartbeatResponse {
	if lm.term == 0 || lm.term != s.term {
		lm.Unanswered(s, id, incarnation, now)
		return NoResponse
	}
	m := s.ByID(id)
	if m == nil || m.Incarnation != incarnation {
		return UnknownIncarnation
	}
	lease := lm.leaseOf(m, now)
	lease.heartbeatAt = now
	if lease.downProposed || lease.down {
		return NoResponse
	}
	lease.ackedAt = now
	return Ack
}

// Unanswered records a heartbeat that the leader could not acknowledge for a reason of its own, such as a slow commit
// at the start of its term. The member is then not marked down for the lack of that acknowledgement.
func (lm *LeaseManager) Unanswered(s *State, id string, incarnation uint64, now int64) {
	if m := s.ByID(id); lm.term != 0 && m != nil && m.Incarnation == incarnation {
		lm.leaseOf(m, now).ackedAt = now
	}
}

// Tick returns the entries to propose now. It must be called at least every HeartbeatInterval. now is monotonic time,
// and at is the timestamp for the entries in Unix milliseconds.
func (lm *LeaseManager) Tick(s *State, loads *Loads, now, at int64) (propose []*Entry) {
	switch {
	case lm.term == 0 || lm.term < s.term || s.clusterID == "":
		return nil
	case lm.term > s.term:
		if lm.leadProposedAt != 0 && now-lm.leadProposedAt < reproposeInterval {
			return nil
		}
		lm.leadProposedAt = now
		return []*Entry{NewLead(lm.term)}
	}
	for i := range s.members {
		m := &s.members[i]
		lease := lm.leaseOf(m, now)
		if lease.proposedAt != 0 && now-lease.proposedAt < reproposeInterval {
			continue
		}
		switch {
		case lease.down && now-lease.heartbeatAt < maxHeartbeatAge:
			lease.proposedAt = now
			propose = append(propose, NewUp(m, lm.term, at))
		case !lease.down && (lease.downProposed || now-lease.ackedAt >= DownAfter):
			lease.downProposed, lease.proposedAt = true, now
			propose = append(propose, NewDown(m, lm.term, loads.Keys(s, m.Number), at))
		}
	}
	return propose
}
