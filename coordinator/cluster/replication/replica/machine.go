package replica

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
)

// Kind is the type of an Entry.
type Kind uint8

const (
	// Records holds a run of whole log records, which ends at Entry.Position.
	Records Kind = iota
	// Frame holds any other frame from the primary, such as a part of a snapshot.
	Frame
	// Request holds a frame that the primary expects a response to. It belongs to the current link.
	Request
	// Reset discards the replica's data.
	Reset
	// Release takes Entry.Shard out of the replica, because the shard's epoch ended at Entry.Position.
	Release
	// End is the last entry of a log.
	End
)

// Entry is a unit of work for the replica's applier.
type Entry struct {
	Kind Kind
	// Position is the log position that must be committed before the entry is applied.
	Position uint64
	Data     []byte // owned by the Machine until Pop returns the entry
	Shard    int    // set for Release
	Epoch    uint64 // set for Release: the epoch that has ended
}

// start returns the position that precedes the first record of a Records entry.
func (e *Entry) start() uint64 { return e.Position - uint64(len(e.Data)) }

// state says whether a replica takes part in commits.
type state uint8

const (
	following state = iota // it acknowledges what it has stored
	sealed                 // it has reported its position to the catalog's leader, and acknowledges nothing
	ended                  // it receives nothing more
)

// Machine decides when a replica applies what it has received from one log. The zero value has received nothing. A
// Machine is not safe for concurrent use.
//
// Invariant I1: applied ≤ commit position ≤ stored position. An announced commit position can be ahead of a replica
// that is not in sync, and then counts only as far as the stored position.
//
// Invariant I4: after reporting its position for a version of the log, the replica acknowledges nothing until that
// version is obsolete.
type Machine struct {
	stored    uint64 // the end of the last records received
	committed uint64 // the highest commit position announced
	applied   uint64 // the end of the last records returned by Pop
	state     state

	version      uint64 // the latest version of the log that the replica knows of
	acknowledged uint64 // the last position returned by Acknowledge
	reported     uint64 // in the state sealed, the first position returned by Seal

	// queue[head:ready] may be applied. The entries from ready onward wait for their commit.
	queue       []Entry
	head, ready int
	readyBytes  int
	totalBytes  int
}

// Stored returns the position up to which the replica has received the log.
func (m *Machine) Stored() uint64 { return m.stored }

// Committed returns the position up to which the replica has received the log and knows it to be committed.
func (m *Machine) Committed() uint64 { return min(m.committed, m.stored) }

// Ended reports whether End has been called.
func (m *Machine) Ended() bool { return m.state == ended }

// ReadyBytes returns the size of the entries that may be applied.
func (m *Machine) ReadyBytes() int { return m.readyBytes }

// UncommittedBytes returns the size of the entries that wait for their commit.
func (m *Machine) UncommittedBytes() int { return m.totalBytes - m.readyBytes }

// Queued returns the entries that Pop has yet to return. The result is valid until the next call.
func (m *Machine) Queued() []Entry { return m.queue[m.head:] }

// ReceiveRecords queues records that end at position end. There may be none, if the frame only announces the position.
func (m *Machine) ReceiveRecords(records []byte, end uint64) {
	m.stored = end
	m.insert(len(m.queue), Entry{Kind: Records, Position: end, Data: records})
	m.advance()
}

// Receive queues a Frame or a Request behind all records received so far.
func (m *Machine) Receive(kind Kind, frame []byte) {
	m.insert(len(m.queue), Entry{Kind: kind, Position: m.stored, Data: frame})
	m.advance()
}

// ReceiveUrgent queues a Request ahead of the uncommitted records. The primary may need the response in order to
// commit them.
func (m *Machine) ReceiveUrgent(frame []byte) {
	m.insertReady(m.ready, Entry{Kind: Request, Data: frame})
}

// Commit records that the log is committed up to position, which must be the end of a record.
func (m *Machine) Commit(position uint64) {
	m.committed = max(m.committed, position)
	m.advance()
}

// Reset starts over, because the primary cannot continue from the stored position. The committed entries are still
// applied first, because a Release may be among them.
func (m *Machine) Reset() {
	m.discardUncommitted()
	m.stored, m.acknowledged = 0, 0
	m.insertReady(m.ready, Entry{Kind: Reset})
}

// Reconnect discards the requests of the previous link. All other entries are kept, because the primary continues from
// the stored position.
func (m *Machine) Reconnect() {
	for i := len(m.queue) - 1; i >= m.head; i-- {
		if e := m.queue[i]; e.Kind == Request {
			m.queue, m.totalBytes = slices.Delete(m.queue, i, i+1), m.totalBytes-len(e.Data)
			if i < m.ready {
				m.ready, m.readyBytes = m.ready-1, m.readyBytes-len(e.Data)
			}
		}
	}
}

// StartAt makes a new Machine continue a log that a previous incarnation has applied up to position.
func (m *Machine) StartAt(position uint64) {
	m.stored, m.committed, m.applied = position, position, position
}

// Acknowledge returns the position to acknowledge to the primary. It returns false if the replica must stay silent.
func (m *Machine) Acknowledge() (position uint64, ok bool) {
	if m.state == following {
		m.acknowledged = m.stored
	}
	return m.acknowledged, m.state == following
}

// Seal stops acknowledging the given version of the log, so that the primary can commit nothing beyond the stored
// position. It returns false if that version is obsolete. A sealed replica still receives and applies records.
func (m *Machine) Seal(version uint64) bool {
	if m.state == ended || version < m.version {
		return false
	}
	m.SetVersion(version)
	if m.state == following {
		m.state, m.reported = sealed, m.stored
	}
	return true
}

// SetVersion records the log's version in the catalog, and reports whether that has ended a seal. The catalog refuses
// to use a report for an earlier version.
func (m *Machine) SetVersion(version uint64) (unsealed bool) {
	if version <= m.version {
		return false
	}
	m.checkSeal()
	if m.version, unsealed = version, m.state == sealed; unsealed {
		m.state = following
	}
	return unsealed
}

// checkSeal asserts that a sealed replica has acknowledged nothing more (replication.md, invariant I4).
func (m *Machine) checkSeal() {
	if invariants.Enabled && m.state == sealed && m.acknowledged > m.reported {
		panic(fmt.Sprintf("replica: I4: position %d is acknowledged after reporting %d", m.acknowledged, m.reported))
	}
}

// Release queues a Release entry for a shard that the primary has switched over at position. The catalog accepts a
// switchover only at a committed position, so the replica need not wait for the primary to say so. Release returns
// false if the replica has not received that much of the log.
//
// The entry precedes all later records. The applier can therefore reach it even if it has to wait at one of those.
func (m *Machine) Release(shard int, epoch, position uint64) bool {
	if m.state == ended || position > m.stored {
		return false
	}
	m.Commit(position)
	m.insertReady(m.splitAt(position), Entry{Kind: Release, Position: position, Shard: shard, Epoch: epoch})
	return true
}

// End ends the log at the position cut: the records up to it will be applied, and the rest are discarded. It returns
// false if the replica cannot end exactly there, in which case it ends at its commit position. The Machine must not
// receive anything afterwards.
func (m *Machine) End(cut uint64) (exact bool) {
	if exact = m.Committed() <= cut && cut <= m.stored; exact {
		m.Commit(cut)
	}
	m.discardUncommitted()
	m.checkSeal()
	m.stored, m.state = m.Committed(), ended
	m.insertReady(m.ready, Entry{Kind: End, Position: m.stored})
	return exact
}

// Next returns the entry that the applier must handle next, or nil if none is ready. The result is valid until the next
// call.
func (m *Machine) Next() *Entry {
	if m.head == m.ready {
		return nil
	}
	return &m.queue[m.head]
}

// SplitNext shortens the next entry, which must hold records, to its first size bytes. The rest becomes another entry.
func (m *Machine) SplitNext(size int) { m.split(m.head, size) }

// Pop removes the entry that Next returns, and passes its ownership to the caller.
func (m *Machine) Pop() Entry {
	e := m.queue[m.head]
	m.queue[m.head] = Entry{}
	m.head, m.readyBytes, m.totalBytes = m.head+1, m.readyBytes-len(e.Data), m.totalBytes-len(e.Data)
	if m.head > len(m.queue)/2 {
		m.queue, m.head, m.ready = slices.Delete(m.queue, 0, m.head), 0, m.ready-m.head
	}
	switch e.Kind {
	case Records:
		m.applied = e.Position
	case Reset:
		m.applied = 0
	}
	// Only committed records are applied (replication.md, invariant I1).
	if invariants.Enabled && m.applied > m.committed {
		panic(fmt.Sprintf("replica: I1: position %d is applied, but only %d is committed", m.applied, m.committed))
	}
	return e
}

// advance makes the committed entries ready.
func (m *Machine) advance() {
	for ; m.ready < len(m.queue); m.ready++ {
		if e := &m.queue[m.ready]; e.Position > m.committed {
			if e.Kind != Records || e.start() >= m.committed {
				return
			}
			m.split(m.ready, int(m.committed-e.start()))
		}
		m.readyBytes += len(m.queue[m.ready].Data)
	}
}

// splitAt returns the index of the first ready entry with records after position, or m.ready if there is none. It
// splits that entry if it also has earlier records.
func (m *Machine) splitAt(position uint64) int {
	for i := m.head; i < m.ready; i++ {
		switch e := &m.queue[i]; {
		case e.Kind != Records || e.Position <= position:
		case e.start() >= position:
			return i
		default:
			m.split(i, int(position-e.start()))
			return i + 1
		}
	}
	return m.ready
}

// split divides the Records entry at index i after size bytes. The two parts share no capacity.
func (m *Machine) split(i, size int) {
	e := m.queue[i]
	first := Entry{Kind: Records, Position: e.start() + uint64(size), Data: e.Data[:size:size]}
	m.queue[i].Data = e.Data[size:]
	m.queue = slices.Insert(m.queue, i, first)
	if i < m.ready {
		m.ready++
	}
}

func (m *Machine) insert(i int, e Entry) {
	m.queue, m.totalBytes = slices.Insert(m.queue, i, e), m.totalBytes+len(e.Data)
}

// insertReady inserts an entry at an index up to m.ready.
func (m *Machine) insertReady(i int, e Entry) {
	m.insert(i, e)
	m.ready, m.readyBytes = m.ready+1, m.readyBytes+len(e.Data)
}

func (m *Machine) discardUncommitted() {
	m.queue, m.totalBytes = slices.Delete(m.queue, m.ready, len(m.queue)), m.readyBytes
}
