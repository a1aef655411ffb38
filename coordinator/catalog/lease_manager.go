package catalog

import "github.com/troupedb/troupe/actors/topology"

const (
	// proposeAgain is after how many milliseconds without an effect a proposal is repeated, as it may be lost.
	reproposeInterval = 1000
	// heardWithin is how old a node's last heartbeat may be for the node to be called up. Three may be lost.
	maxHeartbeatAge = 4 * HeartbeatInterval
)

// Answer is the answer to a heartbeat.
type HeartbeatResponse uint8

// The answers to a heartbeat.
const (
	// Wait: no answer. The node will send the next heartbeat in time.
	NoResponse HeartbeatResponse = iota
	// Ack: the heartbeat renews the lease.
	Ack
	// Stranger: the catalog does not know this member, or this incarnation of it. The node has to join.
	UnknownIncarnation
)

// Arbiter is the leader's end of the leases. Its zero value is for a node that does not lead.
//
// Once it has proposed that a member is down, it acknowledges no heartbeat of that until the proposal is
// decided, as it may be carried out at any time. A former leader may have proposed the same. So the arbiter
// acknowledges none at all before the state has this leader's term, after which proposals of earlier terms are
// refused.
type LeaseManager struct {
	term           uint64 // 0: not the leader
	leadProposedAt int64  // when the term was proposed, 0: never
	leases         map[string]*leaseState
}

// book is what the leader knows of an incarnation of a member.
type leaseState struct {
	incarnation  uint64
	ackedAt      int64 // time of the last acknowledgement
	heartbeatAt  int64 // time of the last heartbeat
	downProposed bool  // Down is proposed, and not carried out yet
	down         bool  // in the state, when that was last seen
	proposedAt   int64 // time of the last proposal of Down or Up, 0: none since the state changed
}

// BecomeLeader starts a term. For each member, a former leader's last acknowledgement counts as one of now.
func (a *LeaseManager) BecomeLeader(s *State, term uint64, now int64) {
	*a = LeaseManager{term: term, leases: map[string]*leaseState{}}
	for i := range s.members {
		a.leaseOf(&s.members[i], now)
	}
}

// StepDown ends the term.
func (a *LeaseManager) StepDown() { *a = LeaseManager{} }

// book returns the book of m, updated from the state.
func (a *LeaseManager) leaseOf(m *Member, now int64) *leaseState {
	b := a.leases[m.ID]
	if b == nil || b.incarnation != m.Incarnation {
		b = &leaseState{incarnation: m.Incarnation, ackedAt: now, heartbeatAt: now - maxHeartbeatAge}
		a.leases[m.ID] = b
	}
	switch down := m.State == topology.Down; {
	case down && !b.down:
		b.down, b.downProposed, b.proposedAt = true, false, 0
	case !down && b.down:
		b.down, b.proposedAt, b.ackedAt = false, 0, now
	}
	return b
}

// Heartbeat takes a heartbeat and returns the answer. Before the call, but after the heartbeat came, the leader
// must have confirmed that it still leads, and applied all that was committed (ReadIndex).
func (a *LeaseManager) Heartbeat(s *State, id string, incarnation uint64, now int64) HeartbeatResponse {
	if a.term == 0 || a.term != s.term {
		return NoResponse
	}
	m := s.ByID(id)
	if m == nil || m.Incarnation != incarnation {
		return UnknownIncarnation
	}
	b := a.leaseOf(m, now)
	b.heartbeatAt = now
	if b.downProposed || b.down {
		return NoResponse
	}
	b.ackedAt = now
	return Ack
}

// Tick returns the entries that are to be proposed now. It is to be called at least every HeartbeatEvery. at is
// the time in Unix milliseconds, for the entries.
func (a *LeaseManager) Tick(s *State, loads *Loads, now, at int64) (propose []*Entry) {
	switch {
	case a.term == 0 || a.term < s.term || s.clusterID == "":
		return nil
	case a.term > s.term:
		if a.leadProposedAt != 0 && now-a.leadProposedAt < reproposeInterval {
			return nil
		}
		a.leadProposedAt = now
		return []*Entry{NewLead(a.term)}
	}
	for i := range s.members {
		m := &s.members[i]
		b := a.leaseOf(m, now)
		if b.proposedAt != 0 && now-b.proposedAt < reproposeInterval {
			continue
		}
		switch {
		case b.down && now-b.heartbeatAt < maxHeartbeatAge:
			b.proposedAt = now
			propose = append(propose, NewUp(m, a.term, at))
		case !b.down && (b.downProposed || now-b.ackedAt >= DownAfter):
			b.downProposed, b.proposedAt = true, now
			propose = append(propose, NewDown(m, a.term, loads.Keys(s, m.Number), at))
		}
	}
	return propose
}
