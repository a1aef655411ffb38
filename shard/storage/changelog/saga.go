package changelog

import (
	"fmt"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/invariants"
)

// A message-based saga can still be rolled back while other commands change other keys on the same shards, so its
// changes are buffered until it commits. All its changes on this node are then logged as one record, before any of its
// keys is unlocked.
//
// A shard that prepares a saga takes its changes out of this buffer, because they then belong in its transaction
// tables; see Shard.TakeChanges.

// Saga identifies one attempt of a saga.
type Saga struct{ ID, Attempt uint64 }

// sagaTable holds the running sagas that have changed data on this node.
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

// removeIfFinished removes a saga that has ended on all shards.
func (t *sagaTable) removeIfFinished(c *sagaChanges) {
	if c.openBranches > 0 {
		return
	}
	delete(t.live, c.id)
	if len(t.spare) < maxSpare && cap(c.parts)*maxPartHeaderSize <= maxReusedSagaBytes {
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
// on all shards, unless CommitSaga has already done so. Every call returns that record's position.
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

// takeChanges ends a saga on one of its shards without logging anything, and appends its changes there to dst.
func (l *Log) takeChanges(dst []byte, c *sagaChanges, shard int) []byte {
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	c.parts = slices.DeleteFunc(c.parts, func(p Part) bool {
		if p.Shard == shard {
			dst = append(dst, p.Operations...)
		}
		return p.Shard == shard
	})
	c.openBranches--
	l.sagas.removeIfFinished(c)
	return dst
}

// writeCommit appends the record that makes a saga's changes take effect.
func (l *Log) writeCommit(c *sagaChanges) {
	// A transaction's changes on a node are one record (write-path.md, invariant 2).
	if invariants.Enabled && c.commitPos != 0 {
		panic(fmt.Sprintf("changelog: saga %v needs a second record after the one at %d", c.id, c.commitPos))
	}
	c.commitPos = l.append(c.parts)
	c.parts = c.parts[:0]
}

// CommitSaga logs the buffered changes of a saga as one record. It is called before the saga's shards learn the
// outcome, so that anything that waits for the log from then on also waits for this record.
func (l *Log) CommitSaga(id Saga) {
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	if c := l.sagas.live[id]; c != nil && len(c.parts) > 0 {
		l.writeCommit(c)
	}
}

// commitSagaWith logs decision and the buffered changes of a saga as one record.
func (l *Log) commitSagaWith(id Saga, decision Part) {
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	c := l.sagas.getOrCreate(id)
	c.parts = append(c.parts, decision)
	l.writeCommit(c)
	l.sagas.removeIfFinished(c)
}
