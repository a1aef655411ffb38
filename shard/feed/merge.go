package feed

// Merger makes one replication stream of the feeds of all nodes. It keeps the order of each feed, and writes a saga as one
// transaction: after all that came before any of its parts, and before all that comes after any of its commits. There is such a
// place, as a saga commits only when all of its parts are done.
//
// Feeds come in rounds. A round has all that each node had when it was asked, and begins after the one before has ended. So all
// parts of a saga are there one round after its first commit.
type Merger struct {
	queues [][]entry // by node
	sagas  map[Saga]*pending
	round  uint64
	out    writer
}

// pending is a saga that is not in the stream yet.
type pending struct {
	since    uint64    // the round of its first part
	queued   int       // how many of its parts are in queues
	commands []command // of the others
}

// NewMerger returns a Merger for a cluster with so many nodes and shards.
func NewMerger(nodes, shards int) *Merger {
	return &Merger{queues: make([][]entry, nodes), sagas: map[Saga]*pending{}, out: writer{shards: shards, db: -1}}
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
	for moved := true; moved; {
		moved = false
		for node, q := range m.queues {
			n := 0
			for ; n < len(q) && m.take(&q[n]); n++ {
				q[n], moved = entry{}, true
			}
			if m.queues[node] = q[n:]; n == len(q) {
				m.queues[node] = q[:0]
			}
		}
	}
	stream, m.out.stream = m.out.stream, nil
	return stream, m.out.err
}

// Settled returns how many of the rounds so far are in the stream, with all sagas that have a part in them.
func (m *Merger) Settled() uint64 {
	settled := m.round
	for _, q := range m.queues {
		if len(q) > 0 {
			settled = min(settled, q[0].round-1)
		}
	}
	for _, p := range m.sagas { // the order has no effect
		settled = min(settled, p.since-1)
	}
	return settled
}

func (m *Merger) queue(node int, e entry) {
	e.round = m.round
	m.queues[node] = append(m.queues[node], e)
	if e.kind == part {
		if m.sagas[e.saga] == nil {
			m.sagas[e.saga] = &pending{since: m.round}
		}
		m.sagas[e.saga].queued++
	}
}

// take handles the first entry of a queue, or returns false if that must wait.
func (m *Merger) take(e *entry) bool {
	if e.kind == changes {
		m.out.transaction(e.commands)
		return true
	}
	switch p := m.sagas[e.saga]; {
	case p == nil: // another shard has told how it ends
	case e.kind == part:
		p.queued--
		p.commands = append(p.commands, e.commands...)
	case e.kind == aborted:
		if p.queued == 0 { // else another abort follows those parts
			delete(m.sagas, e.saga)
		}
	case e.round == m.round || p.queued > 0:
		return false
	default:
		m.out.transaction(p.commands)
		delete(m.sagas, e.saga)
	}
	return true
}
