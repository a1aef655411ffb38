package consensus

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// Outcome reports the result of the request that Ticket identifies. Err is nil if the request succeeded and has been
// applied locally, and is otherwise ErrDropped or ErrUnknown.
type Outcome struct {
	Ticket uint64
	Err    error
}

// proposal is a pending proposal, and the term in which it was made.
type proposal struct{ term, ticket uint64 }

// pendingChange is a pending configuration change.
type pendingChange struct {
	proposal
	applied bool // the entry has been applied, but the configuration may still be joint
}

func (n *RaftMember) finish(ticket uint64, err error) {
	n.outcomes = append(n.outcomes, Outcome{ticket, err})
}

// Propose appends an entry to the log, and must be called on the leader. It returns a ticket that identifies the
// request. A later Ready delivers an Outcome with that ticket, though possibly not until the group has a leader.
func (n *RaftMember) Propose(data []byte) (ticket uint64, err error) {
	switch {
	case !n.isLeader():
		return 0, &NotLeaderError{n.lead}
	case len(data) > MaxProposal:
		return 0, fmt.Errorf("%w: proposal of %d bytes", ErrTooLarge, len(data))
	case len(data) == 0:
		return 0, fmt.Errorf("consensus: empty proposal")
	case len(n.proposals) >= MaxWaiting, n.unsaved.full():
		return 0, ErrOverloaded
	}
	if err := n.node.Propose(data); err != nil {
		return 0, ErrOverloaded // This also happens during a leadership transfer.
	}
	n.lastTicket++
	n.proposals = append(n.proposals, proposal{n.term, n.lastTicket})
	return n.lastTicket, nil
}

// resolveProposals matches an applied entry to its proposal. Only a term's leader appends entries in that term, and it
// appends proposals in order, so an entry with data belongs to the term's oldest pending proposal. Terms never decrease
// within a log, so pending proposals from earlier terms have been dropped.
func (n *RaftMember) resolveProposals(term uint64, hasData bool) {
	for len(n.proposals) > 0 && n.proposals[0].term < term {
		n.finish(n.proposals[0].ticket, ErrDropped)
		n.proposals = n.proposals[1:]
	}
	if hasData && len(n.proposals) > 0 && n.proposals[0].term == term {
		n.finish(n.proposals[0].ticket, nil)
		n.proposals = n.proposals[1:]
	}
}

// resolveChange completes the pending configuration change when its entry is applied. If that entry starts a joint
// configuration, the change completes only when the group leaves the joint configuration, possibly under a later
// leader.
func (n *RaftMember) resolveChange(term uint64, isConfChange bool) {
	c := n.change
	if c == nil {
		return
	}
	c.applied = c.applied || isConfChange && c.term == term
	switch {
	case c.applied && !n.conf.Joint():
		n.finish(c.ticket, nil)
	case !c.applied && c.term < term:
		n.finish(c.ticket, ErrDropped)
	default:
		return
	}
	n.change = nil
}

// abandonProposals fails all pending proposals with ErrUnknown. It is called when a snapshot replaces the log, because
// the snapshot may or may not include them.
func (n *RaftMember) abandonProposals() {
	for _, p := range n.proposals {
		n.finish(p.ticket, ErrUnknown)
	}
	n.proposals = nil
	if n.change != nil {
		n.finish(n.change.ticket, ErrUnknown)
		n.change = nil
	}
}

// TransferLeader starts transferring leadership to another voter. Status shows whether the transfer succeeds.
func (n *RaftMember) TransferLeader(to uint64) error {
	switch {
	case !n.isLeader():
		return &NotLeaderError{n.lead}
	case !n.conf.IsVoter(to) || to == n.cfg.ID:
		return fmt.Errorf("%w: cannot transfer leadership to node %d", ErrInvalidChange, to)
	}
	n.node.TransferLeader(to)
	return nil
}

// readQueue holds the pending reads, each of which needs a commit index from the leader. Only one ReadIndex request is
// in flight at a time, and all reads that arrive in the meantime share the next request.
type readQueue struct {
	random    splitMix64
	waiting   []uint64 // tickets for the next request
	inFlight  []uint64 // tickets of the request in flight
	requestID uint64   // random, so that it never matches a request from before a restart
	ticks     int      // ticks since the request was sent
	confirmed []confirmedReads
}

// confirmedReads is a batch of reads that completes once index has been applied.
type confirmedReads struct {
	index   uint64
	tickets []uint64
}

// ReadIndex starts a linearizable read. When the Outcome is delivered, the state machine has applied every entry that
// was committed before the call. ReadIndex also works on followers and learners, and waits while there is no leader.
func (n *RaftMember) ReadIndex() (ticket uint64, err error) {
	q := &n.reads
	pending := len(q.waiting) + len(q.inFlight)
	for i := range q.confirmed {
		pending += len(q.confirmed[i].tickets)
	}
	if pending >= MaxWaiting {
		return 0, ErrOverloaded
	}
	n.lastTicket++
	q.waiting = append(q.waiting, n.lastTicket)
	n.requestReadIndex()
	return n.lastTicket, nil
}

// requestReadIndex sends a ReadIndex request if reads are waiting and no request is in flight. A leader must first
// apply an entry from its own term (see settled). Otherwise, on a restarted sole voter, raft would respond immediately
// with a commit index that may omit entries acknowledged before the restart. A follower waits for such an entry too,
// because a new leader drops the request until then, and it would be repeated only after an election timeout.
func (n *RaftMember) requestReadIndex() {
	q := &n.reads
	if len(q.waiting) == 0 || len(q.inFlight) > 0 || n.lead == 0 || n.appliedTerm != n.term {
		return
	}
	q.inFlight, q.waiting = q.waiting, nil
	q.requestID, q.ticks = q.random.next(), 0
	n.node.ReadIndex(binary.LittleEndian.AppendUint64(nil, q.requestID))
}

// requeue abandons the request in flight, which may have been lost, and queues its reads again.
func (q *readQueue) requeue() {
	if len(q.inFlight) > 0 {
		q.waiting, q.inFlight = slices.Concat(q.inFlight, q.waiting), nil
	}
}

func (n *RaftMember) tickReads() {
	if n.reads.ticks++; n.reads.ticks >= n.cfg.ElectionTicks {
		n.reads.requeue()
	}
	n.requestReadIndex()
}

// handleReadState processes the response to a ReadIndex request.
func (n *RaftMember) handleReadState(requestID []byte, index uint64) {
	q := &n.reads
	if len(q.inFlight) > 0 && len(requestID) == 8 && binary.LittleEndian.Uint64(requestID) == q.requestID {
		q.confirmed = append(q.confirmed, confirmedReads{index, q.inFlight})
		q.inFlight = nil
	}
}

// resolveReads completes the reads whose index has been applied.
func (n *RaftMember) resolveReads() {
	q := &n.reads
	q.confirmed = slices.DeleteFunc(q.confirmed, func(c confirmedReads) bool {
		if c.index > n.applied {
			return false
		}
		for _, t := range c.tickets {
			n.finish(t, nil)
		}
		return true
	})
	n.requestReadIndex()
}
