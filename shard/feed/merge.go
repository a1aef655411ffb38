package feed

import (
	"errors"
	"maps"

	"github.com/troupedb/troupe/actors/invariants"
)

// Merger combines the feeds of all nodes into one replication stream. It preserves the order within each feed. A saga
// is written as one transaction at the position of its last part, which precedes all of its commit entries. These two
// rules keep the downstream data correct regardless of clock skew. In addition, Merger orders entries by time, so that
// writes on different nodes arrive downstream in real-time order as far as the nodes' clocks agree.
//
// Feeds are fetched in rounds. A round contains everything that each node had when it was polled, and starts only after
// the previous round has finished. By the end of round n+1, the Merger has therefore received everything that happened
// before any entry of round n.
type Merger struct {
	queues      [][]entry // indexed by node
	sagas       map[Saga]*pendingSaga
	round       uint64
	queuedBytes int // total size of the entries in queues
	out         writer
}

// pendingSaga is a saga that has not been written to the stream yet.
type pendingSaga struct {
	queued       int       // number of entrySagaPart entries still queued
	commands     []command // commands of the parts that were already dequeued
	decidedRound uint64    // the round in which its outcome first arrived, or 0
	committed    bool
}

// NewMerger returns a Merger for a cluster with the given number of nodes and shards.
func NewMerger(nodes, shards int) *Merger {
	return &Merger{queues: make([][]entry, nodes), sagas: map[Saga]*pendingSaga{}, out: writer{shards: shards, db: -1}}
}

// Round takes the newly fetched entries of each node, indexed by node, and returns the next bytes of the replication
// stream. It retains the memory of feeds. After an error the stream cannot continue.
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
	if invariants.Enabled {
		m.assertPartsCounted() // redis-replication.md, invariant 6
	}
	if m.queuedBytes > maxUnread {
		return nil, errUndecided
	}
	stream, m.out.stream = m.out.stream, nil
	return stream, m.out.err
}

// assertPartsCounted panics unless each pending saga knows how many of its parts are queued. With a wrong count, the
// saga would be written in pieces or not at all.
func (m *Merger) assertPartsCounted() {
	queued := map[Saga]int{}
	for _, q := range m.queues {
		for i := range q {
			if q[i].kind == entrySagaPart {
				queued[q[i].saga]++
			}
		}
	}
	if !maps.EqualFunc(m.sagas, queued, func(p *pendingSaga, parts int) bool { return p.queued == parts }) {
		panic("feed: the pending sagas do not match the queued parts")
	}
}

var errUndecided = errors.New("too many changes are queued behind an unfinished transaction")

// Required returns what a server needs in order to apply the stream so far.
func (m *Merger) Required() Requirement { return m.out.required }

// CompletedRounds returns the number of rounds that have been fully written to the stream, including all sagas whose
// last part was in those rounds.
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

// earliest returns the queue whose first entry has the earliest time, or nil if none is eligible. A queue that starts
// with a commit is skipped while parts of that saga remain in other queues.
func (m *Merger) earliest() (first *[]entry) {
	for node, q := range m.queues {
		if len(q) > 0 && (first == nil || q[0].time < (*first)[0].time) &&
			(q[0].kind != entryCommitted || m.sagas[q[0].saga] == nil) {
			first = &m.queues[node]
		}
	}
	return first
}

// process handles an entry, or returns false if the entry must wait for a later round.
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
		delete(m.sagas, e.saga)
		if p.committed { // a late part of an aborted saga is always followed by another abort
			m.out.transaction(append(p.commands, e.commands...))
		}
	}
	return true
}
