package changelog

import (
	"bytes"
	"context"
	"time"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/txn"
)

// Stage logs the changes that the saga id has made on this shard so far, without letting them take effect, and replaces
// them in its buffer with a reference. See txn.Tables.Stage.
func (s *Shard) Stage(b *Branch, id Saga) {
	attempt := txn.Attempt{Saga: id.ID, Number: id.Attempt}
	reference := keyspace.AppendStaged(nil, attempt)
	size := b.size
	chunk := bytes.TrimPrefix(s.TakeChanges(nil, b), reference)
	s.log.Expedite(s.LogTableChanges(s.ks.Txns.Stage(attempt, chunk)))
	s.log.addSagaChanges(b, id, s.part(reference))
	b.link(s)
	b.size = size - (copiesAtCommit-1)*len(chunk) // A staged chunk is kept once.
}

// DiscardSagaChanges forgets the changes since BeginSaga, which must be those of a rollback. That saves encoding the
// restored values.
func (s *Shard) DiscardSagaChanges() { s.sagaRecorder.Discard() }

// DiscardChanges is like DiscardSagaChanges for an inline transaction that has been rolled back.
func (s *Shard) DiscardChanges() { s.commandRecorder.Discard() }

const (
	// maxThrottledBytes is how far Throttle lets the log run ahead of its commit position.
	maxThrottledBytes = 1 << 20
	// maxThrottleWait limits each wait, because a saga must still notice its own abort while a reader is stuck.
	maxThrottleWait = 100 * time.Millisecond
)

// Throttle flushes the log and waits until little of it is uncommitted. A saga that stages changes calls it after each
// chunk, so that the records of other clients do not queue behind many chunks. It must not be called on an event loop.
func (l *Log) Throttle() {
	l.Flush()
	if committed, last := l.Committed(), l.Last(); last-committed > maxThrottledBytes {
		ctx, cancel := context.WithTimeout(context.Background(), maxThrottleWait)
		defer cancel()
		_ = l.AwaitCommit(ctx, last-maxThrottledBytes) // Continuing early delays other clients, but is safe.
	}
}
