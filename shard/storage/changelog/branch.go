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
}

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
	r, isNew := s.sagaRecorder, b.saga == nil
	b.keys.addFrom(r)
	b.keys.allKeys = b.keys.allKeys || s.touched.allKeys
	s.Observer, s.sagaRecorder, s.touched.allKeys = s.commandRecorder, nil, s.savedAllKeys
	if ops := r.Drain(); len(ops) > 0 {
		s.log.addSagaChanges(b, id, s.part(ops))
	}
	r.SetKeyspace(nil)
	recorders.Put(r)
	switch {
	case b.saga == nil:
		b.keys.clear()
	case isNew:
		b.link(s)
	}
}

// Commit appends the saga's changes to the log, unless another shard or Log.Decide has already done so.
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
	b.saga, b.prev, b.next = nil, nil, nil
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
