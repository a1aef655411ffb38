package changelog

import (
	"encoding/binary"
	"slices"
	"sync"
)

// A message-based saga can still be rolled back while other commands change other keys on the same shards, so its
// changes are buffered until it commits. All its changes on this node are then logged as one record, before any of its
// keys is unlocked.
//
// A saga that spans nodes is prepared before it commits, and must be able to commit even if this node's process dies in
// between. Its changes are therefore logged when it is prepared, and a second record is logged once its outcome is
// known.

// Saga identifies one attempt of a saga.
type Saga struct {
	ID, Attempt uint64
	// InheritedFrom is the incarnation that originally participated in the saga, if this node has since replaced it in
	// a failover. It is 0 for the node's own sagas.
	InheritedFrom uint64
}

// sagaTable holds the running sagas that have changed data on this node or are prepared.
type sagaTable struct {
	mu    sync.Mutex
	live  map[Saga]*sagaChanges
	spare []*sagaChanges
}

// Up to maxSpare sagaChanges are kept for reuse, each with at most maxReusedSagaBytes of memory.
const (
	maxSpare           = 16
	maxReusedSagaBytes = 64 << 10
)

// sagaChanges buffers the changes of one saga.
type sagaChanges struct {
	id           Saga
	parts        []Part // in the order in which the changes were made
	ops          []byte // backing memory for the operations of parts
	commitPos    uint64 // position of the record that commits the changes, or 0 if there is none yet
	openBranches int    // number of changed shards on which the saga has not ended
	preparePos   uint64 // position of the Prepared record, or 0 if there is none
}

// getOrCreate returns the changes of the saga id. The caller must hold t.mu.
func (t *sagaTable) getOrCreate(id Saga) *sagaChanges {
	c := t.live[id]
	if c == nil {
		if t.live == nil {
			t.live = map[Saga]*sagaChanges{}
		}
		c = popOrNew(&t.spare)
		c.id, t.live[id] = id, c
	}
	return c
}

// popOrNew removes and returns the last spare value, or allocates one if there is none.
func popOrNew[T any](spare *[]*T) *T {
	last := len(*spare) - 1
	if last < 0 {
		return new(T)
	}
	v := (*spare)[last]
	(*spare)[last], *spare = nil, (*spare)[:last]
	return v
}

// copyOps returns a copy of ops, in c's buffer if it fits.
func (c *sagaChanges) copyOps(ops []byte) []byte {
	from := len(c.ops)
	if from+len(ops) > maxReusedSagaBytes {
		return slices.Clone(ops)
	}
	c.ops = append(c.ops, ops...)
	return c.ops[from:]
}

// removeIfFinished removes a saga that has ended on all shards and is not awaiting a decision.
func (t *sagaTable) removeIfFinished(c *sagaChanges) {
	if c.openBranches > 0 || c.preparePos != 0 {
		return
	}
	if delete(t.live, c.id); len(t.spare) < maxSpare && cap(c.parts)*maxPartHeaderSize <= maxReusedSagaBytes {
		clear(c.parts[:cap(c.parts)])
		*c = sagaChanges{parts: c.parts[:0], ops: c.ops[:0]}
		t.spare = append(t.spare, c)
	}
}

// addSagaChanges buffers the changes p that a saga has made on the shard of branch b.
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

// endBranch ends a saga on one of its shards. On commit, the first call appends a single record with the saga's changes
// on all shards, unless Decide has already done so. Every call returns that record's position.
func (l *Log) endBranch(c *sagaChanges, shard int, commit bool) (position uint64) {
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	switch {
	case commit && len(c.parts) > 0:
		l.writeCommit(c)
	case !commit:
		c.parts = slices.DeleteFunc(c.parts, func(p Part) bool { return p.Shard == shard })
	}
	c.openBranches--
	position = c.commitPos
	l.sagas.removeIfFinished(c)
	return position
}

// writeCommit appends the record that makes a saga's changes take effect.
func (l *Log) writeCommit(c *sagaChanges) {
	if c.preparePos == 0 {
		c.commitPos = l.append(c.parts)
	} else {
		c.commitPos = l.writeSaga(Committed, c.id, nil, c.parts)
	}
	c.parts = c.parts[:0]
}

// Prepare logs that a saga is prepared, along with its changes on this node, and returns the record's position.
// metadata is what the participant needs to know after a restart. The saga must not make further changes, and Decide
// must be called later.
func (l *Log) Prepare(id Saga, metadata []byte) (position uint64) {
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	c := l.sagas.getOrCreate(id)
	c.preparePos = l.writeSaga(Prepared, id, metadata, c.parts)
	for i := range c.parts {
		c.parts[i].Operations = nil
	}
	return c.preparePos
}

// Decide logs the outcome of a saga. It is called before the saga's shards learn the outcome, so that anything that
// waits for the log from then on also waits for this record. An abort is logged only if the saga was prepared.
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

// LogCommitAgain logs a saga's commit again, so that the outcome survives the removal of the original record.
func (l *Log) LogCommitAgain(id Saga) { l.writeSaga(Committed, id, nil, nil) }

// ExpireOutcomes logs that all saga outcomes logged so far are obsolete, except for those of the sagas that stillNeeded
// returns, which it logs again. Without such records, a process that replays the log would have to remember every
// transaction in it. ExpireOutcomes returns the number of bytes by which the log grew during the call.
func (l *Log) ExpireOutcomes(stillNeeded func() []Saga) (bytes uint64) {
	until := l.Last()
	for _, id := range stillNeeded() {
		l.LogCommitAgain(id)
	}
	return l.write(OutcomesExpired, nil, binary.LittleEndian.AppendUint64(nil, until)) - until
}

// RestorePrepared registers a saga as prepared without logging anything, because a previous incarnation already wrote
// its Prepared record at position. The caller must already have reapplied the saga's changes; see Shard.BeginSaga.
func (l *Log) RestorePrepared(id Saga, position uint64) {
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	c := l.sagas.getOrCreate(id)
	c.preparePos = position
	for i := range c.parts {
		c.parts[i].Operations = nil
	}
}

// DecidedUpTo returns the highest position such that every saga that was prepared up to it has been decided.
func (l *Log) DecidedUpTo() uint64 {
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	first := l.Last()
	for _, c := range l.sagas.live { // iteration order does not matter
		if c.preparePos != 0 {
			first = min(first, c.preparePos-1)
		}
	}
	return first
}

// writeSaga appends a record of a prepared saga.
func (l *Log) writeSaga(kind Kind, id Saga, metadata []byte, parts []Part) uint64 {
	var buf [maxSagaHeaderSize]byte
	kind, head := appendSagaHeader(buf[:0], kind, id, metadata)
	return l.write(kind, parts, head, metadata)
}

// AppendSaga encodes a saga record and appends it to records, a plain buffer that does not belong to a Log.
func AppendSaga(records []byte, kind Kind, id Saga, metadata []byte, parts []Part) []byte {
	kind, head := appendSagaHeader(nil, kind, id, metadata)
	b := append(append(append(records, 0, 0, 0, 0, byte(kind)), head...), metadata...)
	for i := range parts {
		b = parts[i].append(b)
	}
	binary.LittleEndian.PutUint32(b[len(records):], uint32(len(b)-len(records)-4))
	return b
}

// appendSagaHeader appends the fields that precede a saga's metadata to head. It returns the record's kind, with
// inheritedFlag set if necessary, and the extended slice.
func appendSagaHeader(head []byte, kind Kind, id Saga, metadata []byte) (Kind, []byte) {
	if id.InheritedFrom != 0 {
		kind |= inheritedFlag
		head = binary.AppendUvarint(head, id.InheritedFrom)
	}
	head = binary.AppendUvarint(head, id.ID)
	head = binary.AppendUvarint(head, id.Attempt)
	return kind, binary.AppendUvarint(head, uint64(len(metadata)))
}
