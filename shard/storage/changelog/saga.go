package changelog

import (
	"encoding/binary"
	"slices"
	"sync"
)

// The changes of a saga by messages may still be undone, while others change other keys of its shards. So they
// are kept apart until the saga commits. Then all its changes on this node become one record, before the first
// of its keys is unlocked.
//
// A saga over nodes is prepared before it commits, and must be able to commit even if this node's process ends
// in between. So its changes become a record when it is prepared, and another one when its outcome is known.

// Saga is one attempt of a saga.
type Saga struct {
	ID, Attempt uint64
	// Of is the process whose part of the saga this is, if the node has taken that over; 0: it is the node's own.
	InheritedFrom uint64
}

// sagas has the running sagas that have changed something on this node, or are prepared.
type sagaTable struct {
	mu    sync.Mutex
	live  map[Saga]*sagaChanges
	spare []*sagaChanges
}

// The memory of maxSpare sagas is used again, if it is at most keptBytes each.
const (
	maxSpare           = 16
	maxReusedSagaBytes = 64 << 10
)

// changed has the changes of a saga.
type sagaChanges struct {
	id           Saga
	parts        []Part // in the order of the changes
	ops          []byte // memory for their operations
	commitPos    uint64 // position of the record by which they count, 0: there is none yet
	openBranches int    // shards that it has changed and on which it has not ended
	preparePos   uint64 // position of its Prepared, 0: there is none
}

// of returns the saga's changes. The caller holds the mutex.
func (s *sagaTable) getOrCreate(id Saga) *sagaChanges {
	c := s.live[id]
	if c == nil {
		if s.live == nil {
			s.live = map[Saga]*sagaChanges{}
		}
		c = popOrNew(&s.spare)
		c.id, s.live[id] = id, c
	}
	return c
}

// reuse takes the last of a list of spare values, or returns a new one.
func popOrNew[T any](spare *[]*T) *T {
	last := len(*spare) - 1
	if last < 0 {
		return new(T)
	}
	v := (*spare)[last]
	(*spare)[last], *spare = nil, (*spare)[:last]
	return v
}

// keep returns a copy of operations.
func (c *sagaChanges) copyOps(ops []byte) []byte {
	from := len(c.ops)
	if from+len(ops) > maxReusedSagaBytes {
		return slices.Clone(ops)
	}
	c.ops = append(c.ops, ops...)
	return c.ops[from:]
}

// drop forgets a saga if it has ended everywhere.
func (s *sagaTable) removeIfFinished(c *sagaChanges) {
	if c.openBranches > 0 || c.preparePos != 0 {
		return
	}
	if delete(s.live, c.id); len(s.spare) < maxSpare && cap(c.parts)*maxPartHead <= maxReusedSagaBytes {
		clear(c.parts[:cap(c.parts)])
		*c = sagaChanges{parts: c.parts[:0], ops: c.ops[:0]}
		s.spare = append(s.spare, c)
	}
}

// add adds changes of a saga on a shard to its branch there.
func (l *Log) addSagaChanges(b *Branch, id Saga, p Part) {
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	if b.saga == nil {
		b.saga = l.sagas.getOrCreate(id)
		b.saga.openBranches++
	}
	c := b.saga
	p.Operations = c.copyOps(p.Operations)
	c.parts = append(c.parts, p)
}

// end ends a saga on one of its shards. With commit, the first call appends one record of its changes on all
// shards, and all calls return the position of that.
func (l *Log) endBranch(c *sagaChanges, shard int, commit bool) (at uint64) {
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	switch {
	case commit && len(c.parts) > 0:
		l.writeCommit(c)
	case !commit:
		c.parts = slices.DeleteFunc(c.parts, func(p Part) bool { return p.Shard == shard })
	}
	c.openBranches--
	at = c.commitPos
	l.sagas.removeIfFinished(c)
	return at
}

// count appends the record by which a saga's changes count.
func (l *Log) writeCommit(c *sagaChanges) {
	if c.preparePos == 0 {
		c.commitPos = l.append(c.parts)
	} else {
		c.commitPos = l.writeSaga(Committed, c.id, nil, c.parts)
	}
	c.parts = c.parts[:0]
}

// Prepare records that a saga is prepared, with its changes on this node. It must not change anything after that.
// about is what its participant must know after a restart. It returns the record's position. Conclude must
// follow.
func (l *Log) Prepare(id Saga, metadata []byte) (at uint64) {
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	c := l.sagas.getOrCreate(id)
	c.preparePos = l.writeSaga(Prepared, id, metadata, c.parts)
	for i := range c.parts {
		c.parts[i].Operations = nil
	}
	return c.preparePos
}

// Conclude records how a saga ends, before its shards hear of that: who waits for the log from then on waits for this
// record too. An abort is only recorded if the saga was prepared.
func (l *Log) Decide(id Saga, commit bool) {
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	c := l.sagas.live[id]
	if c == nil || c.preparePos == 0 && (!commit || len(c.parts) == 0) {
		return
	}
	if commit {
		l.writeCommit(c)
	} else {
		l.writeSaga(Aborted, id, nil, nil)
		c.parts = c.parts[:0]
	}
	c.preparePos = 0
	l.sagas.removeIfFinished(c)
}

// Remind records again that a saga has committed, as the record of that may be removed.
func (l *Log) RewriteCommit(id Saga) { l.writeSaga(Committed, id, nil, nil) }

// ExpireOutcomes records that all outcomes in the log are obsolete, except for those that needed returns. Without such
// records, a process that reads the log would have to remember every transaction in it. It returns the number of bytes
// by which the log has grown meanwhile.
func (l *Log) ExpireOutcomes(needed func() []Saga) (bytes uint64) {
	until := l.Last()
	for _, id := range needed() {
		l.RewriteCommit(id)
	}
	return l.write(OutcomesExpired, nil, binary.LittleEndian.AppendUint64(nil, until)) - until
}

// Restore is Prepare for a saga whose record was written by an earlier process, at a position. Its changes have
// been made again, see Shard.Begin.
func (l *Log) RestorePrepared(id Saga, position uint64) {
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	c := l.sagas.getOrCreate(id)
	c.preparePos = position
	for i := range c.parts {
		c.parts[i].Operations = nil
	}
}

// Undecided returns the position up to which no record is that of a saga still without an outcome.
func (l *Log) DecidedUpTo() uint64 {
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	first := l.Last()
	for _, c := range l.sagas.live { // the order has no effect
		if c.preparePos != 0 {
			first = min(first, c.preparePos-1)
		}
	}
	return first
}

// writeSaga appends a record of a prepared saga.
func (l *Log) writeSaga(kind Kind, id Saga, metadata []byte, parts []Part) uint64 {
	var buf [maxSagaHead]byte
	kind, head := sagaHead(buf[:0], kind, id, metadata)
	return l.write(kind, parts, head, metadata)
}

// AppendSaga appends a record of a prepared saga to records that are in no log.
func AppendSaga(records []byte, kind Kind, id Saga, metadata []byte, parts []Part) []byte {
	kind, head := sagaHead(nil, kind, id, metadata)
	b := append(append(append(records, 0, 0, 0, 0, byte(kind)), head...), metadata...)
	for i := range parts {
		b = parts[i].append(b)
	}
	binary.LittleEndian.PutUint32(b[len(records):], uint32(len(b)-len(records)-4))
	return b
}

// sagaHead returns the kind of a saga's record, and appends to head what that has before about.
func sagaHead(head []byte, kind Kind, id Saga, metadata []byte) (Kind, []byte) {
	if id.InheritedFrom != 0 {
		kind |= inheritedFlag
		head = binary.AppendUvarint(head, id.InheritedFrom)
	}
	head = binary.AppendUvarint(head, id.ID)
	head = binary.AppendUvarint(head, id.Attempt)
	return kind, binary.AppendUvarint(head, uint64(len(metadata)))
}
