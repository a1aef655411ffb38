package changelog

import (
	"sync"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Branch tracks the changes that a message-based saga has made on one shard. The shard's engine keeps one per saga and
// must not move it in memory between EndSaga and Commit or Abort. The zero value has no changes, and Commit and Abort
// return a Branch to that state.
type Branch struct {
	saga       *sagaChanges // the saga's changes on all shards of the node; nil if this shard has none
	keys       touchedKeys
	prev, next *Branch // links of the list Shard.branches
	size       int     // see Size
}

// Committing a change takes copiesAtCommit times its size: in the saga's buffer, in the record, and on its way to the
// replicas. Each part takes partBytes more.
const (
	copiesAtCommit = 3
	partBytes      = 128
)

// Size estimates the memory that the branch's changes need until they have been committed, in bytes.
func (b *Branch) Size() int { return b.size }

// recorders is shared by all shards, so that a saga that visits many shards finds its recorder in the CPU cache.
var recorders = sync.Pool{New: func() any { return keyspace.NewDetachedRecorder(nil) }}

// BeginSaga attributes subsequent changes to the saga that will be passed to EndSaga. It first logs any earlier
// changes. A record is built from the current values of its keys, so logging them later could include the saga's
// uncommitted changes.
func (s *Shard) BeginSaga() {
	s.AppendRecord()
	s.sagaRecorder = recorders.Get().(*keyspace.Recorder)
	s.sagaRecorder.SetKeyspace(s.ks)
	s.Observer, s.savedAllKeys, s.touched.allKeys = s.sagaRecorder, s.touched.allKeys, false
}

// EndSaga assigns the changes since BeginSaga to the saga id, whose branch on this shard is b.
func (s *Shard) EndSaga(b *Branch, id Saga) {
	r, isNew := s.detachSagaRecorder(b), b.saga == nil
	if ops := r.Drain(); len(ops) > 0 {
		s.log.addSagaChanges(b, id, s.part(ops))
		b.size += copiesAtCommit*len(ops) + partBytes
	}
	recycleRecorder(r)
	switch {
	case b.saga == nil:
		b.keys.clear()
	case isNew:
		b.link(s)
	}
}

// EndSagaAndPrepare replaces EndSaga and TakeChanges for a saga's last changes on this shard, which then need not pass
// through the log's buffer. It calls prepare with all of the saga's changes, which are valid only during that call, and
// logs the result as LogTableChanges does.
func (s *Shard) EndSagaAndPrepare(b *Branch, prepare func(changes []byte) (tableOps []byte)) {
	r := s.detachSagaRecorder(b)
	changes := r.Drain()
	if b.saga != nil {
		s.tableOps = append(s.TakeChanges(s.tableOps[:0], b), changes...)
		changes = s.tableOps
	}
	s.LogTableChanges(prepare(changes))
	recycleRecorder(r)
	if cap(s.tableOps) > maxReusedSagaBytes {
		s.tableOps = nil
	}
}

// detachSagaRecorder undoes BeginSaga, and adds the keys that have changed since then to b. The caller must drain the
// result and pass it to recycleRecorder.
func (s *Shard) detachSagaRecorder(b *Branch) *keyspace.Recorder {
	r := s.sagaRecorder
	b.keys.addFrom(r)
	b.keys.allKeys = b.keys.allKeys || s.touched.allKeys
	s.Observer, s.sagaRecorder, s.touched.allKeys = s.commandRecorder, nil, s.savedAllKeys
	return r
}

func recycleRecorder(r *keyspace.Recorder) {
	r.SetKeyspace(nil)
	recorders.Put(r)
}

// Commit appends the saga's changes to the log, unless another shard, LogDecision or Log.CommitSaga has already done
// so.
func (s *Shard) Commit(b *Branch) {
	if b.saga != nil {
		s.advance(&b.keys, s.log.endBranch(b.saga, s.number, true))
		b.unlink(s)
	}
}

// Abort discards the saga's changes on this shard, which the caller has rolled back.
func (s *Shard) Abort(b *Branch) {
	if b.saga != nil {
		s.log.endBranch(b.saga, s.number, false)
		b.keys.clear()
		b.unlink(s)
	}
}

// AddTableChanges adds operations on the shard's transaction tables to the changes of the saga id. See
// txn.Tables.Apply.
func (s *Shard) AddTableChanges(b *Branch, id Saga, ops []byte) {
	isNew := b.saga == nil
	s.log.addSagaChanges(b, id, s.tablePart(ops))
	if isNew {
		b.link(s)
	}
}

// TakeChanges removes the saga's changes on this shard from the log's buffer and appends them to dst, as operations for
// a keyspace.Import. The saga must not make further changes on the shard, and must end with EndPrepared.
func (s *Shard) TakeChanges(dst []byte, b *Branch) []byte {
	if b.saga != nil {
		dst = s.log.takeChanges(dst, b.saga, s.number)
		b.unlink(s)
	}
	return dst
}

// LogTableChanges appends a record of operations on the shard's transaction tables, and returns its position. The
// record is deferred until some output waits for it, because the commit protocol does not rely on the record
// before then; see Log.FlushDue.
func (s *Shard) LogTableChanges(ops []byte) (position uint64) {
	s.AppendRecord()
	var header [keyspace.MaxTxnHeaderBytes]byte
	parts := [...]Part{s.part(keyspace.AppendTxnHeader(header[:0], len(ops)))}
	parts[0].tail = ops
	return s.log.writeDeferred(Changes, parts[:])
}

// LogDecision appends one record with operations on the shard's transaction tables, which commit the saga id, and with
// that saga's buffered changes on all shards of the node.
func (s *Shard) LogDecision(id Saga, ops []byte) {
	s.AppendRecord()
	s.log.commitSagaWith(id, s.tablePart(ops))
}

// EndPrepared ends a saga after TakeChanges. position is that of the record that applied its changes, or 0 if it has
// aborted.
func (s *Shard) EndPrepared(b *Branch, position uint64) {
	if position != 0 {
		s.advance(&b.keys, position)
	}
	b.keys.clear()
}

// tablePart wraps operations on the transaction tables in a Part, which is valid until the next call.
func (s *Shard) tablePart(ops []byte) Part {
	if cap(s.tableOps) > maxReusedSagaBytes {
		s.tableOps = nil
	}
	s.tableOps = keyspace.AppendTxnOps(s.tableOps[:0], ops)
	return s.part(s.tableOps)
}

func (b *Branch) link(s *Shard) {
	if b.next, s.branches = s.branches, b; b.next != nil {
		b.next.prev = b
	}
}

func (b *Branch) unlink(s *Shard) {
	if b.next != nil {
		b.next.prev = b.prev
	}
	if b.prev != nil {
		b.prev.next = b.next
	} else {
		s.branches = b.next
	}
	b.saga, b.prev, b.next, b.size = nil, nil, nil, 0
}

// Prefetch starts loading one level of the memory that EndSaga or Commit needs. depth, starting at 1, is the number of
// pointers between the engine and that level. The caller must already have prefetched the lower depths and b itself. b
// may be nil.
func (b *Branch) Prefetch(s *Shard, depth int) {
	switch {
	case depth == 1:
		data.PrefetchFields(s, &s.all)
	case depth == 2:
		data.PrefetchAll(s.commandRecorder)
		if b != nil {
			data.PrefetchSlice(b.keys.buckets)
		}
	case depth == 3 && b != nil:
		for _, i := range b.keys.buckets {
			data.PrefetchLine(&s.keys[i])
		}
	}
}
