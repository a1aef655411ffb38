package changelog

import (
	"sync"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Branch is what a saga by messages has changed on one shard. The shard's engine has one for each saga, and must not
// move it between End and Commit or Abort. The zero value has no changes; so has one that was committed or aborted.
type Branch struct {
	saga       *sagaChanges // the saga's changes on all shards of the node, nil: it has none on this one
	keys       touchedKeys
	prev, next *Branch // in Shard.branches
}

// recorders are shared by all shards, so that a saga which visits many finds this memory in the processor's cache.
var recorders = sync.Pool{New: func() any { return keyspace.NewDetachedRecorder(nil) }}

// Begin attributes the changes from now on to the saga that End names. Earlier ones become a record first: as that reads the
// values of their keys, it would later have what the saga has not committed.
func (s *Shard) BeginSaga() {
	s.AppendRecord()
	s.sagaRecorder = recorders.Get().(*keyspace.Recorder)
	s.sagaRecorder.SetKeyspace(s.ks)
	s.Observer, s.savedAllKeys, s.touched.allKeys = s.sagaRecorder, s.touched.allKeys, false
}

// End gives the changes since Begin to a saga, whose branch on this shard is b.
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

// Commit appends the saga's changes to the log, if another shard has not done so.
func (s *Shard) Commit(b *Branch) {
	if b.saga != nil {
		s.advance(&b.keys, s.log.endBranch(b.saga, s.number, true))
		b.unlink(s)
	}
}

// Abort drops the saga's changes on this shard, which were undone.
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

// Prefetch begins to load what End or Commit needs that is so many pointers away from the engine, from 1 on. The caller
// has prefetched what is nearer, and b, which may be nil.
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
