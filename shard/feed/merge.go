package feed

import "errors"

// Merger makes one replication stream of the feeds of all nodes. It keeps the order of each feed, and writes a saga as one
// transaction in the place of its last part, which is before any of its commits. That makes a replica equal, whatever clocks say.
// Beyond that it takes entries in the order of their times, so that writes on different nodes reach a replica in the order in which
// clients made them, as far as the nodes' clocks agree.
//
// Feeds come in rounds. A round has all that each node had when it was asked, and begins after the one before has ended. So all
// that happened before an entry is there one round after it.
type Merger struct {
	queues      [][]entry // by node
	sagas       map[Saga]*pendingSaga
	round       uint64
	queuedBytes int // bytes of the entries in queues
	out         writer
}

// pending is a saga that is not in the stream yet.
type pendingSaga struct {
	queued       int       // how many of its parts are in queues
	commands     []command // of the others
	decidedRound uint64    // the round that first told its outcome, 0: none has
	committed    bool
}

// NewMerger returns a Merger for a cluster with so many nodes and shards.
func NewMerger(nodes, shards int) *Merger {
	return &Merger{queues: make([][]entry, nodes), sagas: map[Saga]*pendingSaga{}, out: writer{shards: shards, db: -1}}
}

// Round takes the next entries of each node, whose memory it keeps, and returns how the stream goes on. After an error the
// stream cannot go on.
func (m *Merger) Round(feeds [][]byte) (stream []byte, err error) {
	m.round++
	for node, rest := range feeds {
		for len(rest) > 0 {
			var e entry
			if e, rest, err = parseEntry(rest, node); err != nil {
				return nil, err
			}
			m.queue(node, e)
		}
	}
	for q := m.earliest(); q != nil && m.process(&(*q)[0]); q = m.earliest() {
		m.queuedBytes -= (*q)[0].size
		(*q)[0], *q = entry{}, (*q)[1:]
	}
	if m.queuedBytes > maxUnread {
		return nil, errUndecided
	}
	stream, m.out.stream = m.out.stream, nil
	return stream, m.out.err
}

var errUndecided = errors.New("too many changes wait behind a transaction that does not end")

// Settled returns how many of the rounds so far are in the stream, with all sagas that had done their last part by then.
func (m *Merger) CompletedRounds() uint64 {
	completed := m.round
	for _, q := range m.queues {
		if len(q) > 0 {
			completed = min(completed, q[0].round-1)
		}
	}
	return completed
}

func (m *Merger) queue(node int, e entry) {
	e.round = m.round
	m.queues[node], m.queuedBytes = append(m.queues[node], e), m.queuedBytes+e.size
	switch p := m.sagas[e.saga]; {
	case e.kind == entrySagaPart && p == nil:
		m.sagas[e.saga] = &pendingSaga{queued: 1}
	case e.kind == entrySagaPart:
		p.queued++
	case e.kind != entryChanges && p != nil && p.decidedRound == 0:
		p.decidedRound, p.committed = m.round, e.kind == entryCommitted
	}
}

// earliest returns the queue whose first entry is next, nil if there is none. A commit waits for its saga's parts in other queues.
func (m *Merger) earliest() (first *[]entry) {
	for node, q := range m.queues {
		if len(q) > 0 && (first == nil || q[0].time < (*first)[0].time) && (q[0].kind != entryCommitted || m.sagas[q[0].saga] == nil) {
			first = &m.queues[node]
		}
	}
	return first
}

// take handles an entry, or returns false if that must wait for a later round.
func (m *Merger) process(e *entry) bool {
	switch p := m.sagas[e.saga]; {
	case e.round == m.round:
		return false
	case e.kind == entryChanges:
		m.out.transaction(e.commands)
	case e.kind != entrySagaPart:
	case p.queued > 1:
		p.queued, p.commands = p.queued-1, append(p.commands, e.commands...)
	case p.decidedRound == 0 || p.decidedRound == m.round:
		return false
	default:
		if delete(m.sagas, e.saga); p.committed { // if a part of an aborted saga comes later, so does another abort
			m.out.transaction(append(p.commands, e.commands...))
		}
	}
	return true
}
