package tracking

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/engine"
)

// A batch is told after batchPatience at the latest. Sagas have none while maxBatched keys are in batches.
const (
	batchTimeout   = 20 * time.Millisecond
	maxBatchedKeys = 1024
)

// batches collect the changes of the sagas that this node coordinates. They come from several nodes, and Redis tells those of one
// command in its order, and in one message to who follows prefixes.
type batches struct {
	active atomic.Bool // the node has clients that keep copies
	flush  func(changes, broadcast []engine.Invalidation)

	mu       sync.Mutex
	byKey    map[string]batchPosition // by key
	nonEmpty atomic.Bool              // of is not empty
}

// batch is the changes of one saga's keys, whoever has made them.
type batch struct {
	keys    []string
	changes []batchedChange
}

// place is where a key stands in a batch.
type batchPosition struct {
	batch *batch
	index int
}

// placed is a change, the index of its key, and whether it is for clients that follow prefixes or for its readers.
type batchedChange struct {
	engine.Invalidation
	index     int
	broadcast bool
}

// Tracked implements session.Copies.
func (s *batches) Active() bool { return s.active.Load() }

// Batch implements session.Copies.
func (s *batches) Batch(keys []string) (flush func()) {
	b := s.open(keys)
	if b == nil {
		return nil
	}
	once := sync.OnceFunc(func() { s.flush(s.close(b)) })
	timer := time.AfterFunc(batchTimeout, once)
	return func() {
		timer.Stop()
		once()
	}
}

// open begins a batch, of the keys that are in no other one; nil: there is no room.
func (s *batches) open(keys []string) *batch {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.byKey)+len(keys) > maxBatchedKeys {
		return nil
	}
	if s.byKey == nil {
		s.byKey = map[string]batchPosition{}
	}
	b := &batch{}
	for _, key := range keys {
		if _, taken := s.byKey[key]; !taken {
			s.byKey[key], b.keys = batchPosition{b, len(b.keys)}, append(b.keys, key)
		}
	}
	s.nonEmpty.Store(len(s.byKey) > 0)
	return b
}

// keep takes the changes of keys that are in batches, and returns the others.
func (s *batches) absorb(changes []engine.Invalidation, broadcast bool) (others []engine.Invalidation) {
	if !s.nonEmpty.Load() {
		return changes
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range changes {
		if p, ok := s.byKey[string(c.Key)]; ok && len(p.batch.changes) < 2*maxBatchedKeys {
			p.batch.changes = append(p.batch.changes, batchedChange{c, p.index, broadcast})
		} else {
			others = append(others, c)
		}
	}
	return others
}

// close ends a batch and returns its changes in the order of its keys.
func (s *batches) close(b *batch) (changes, broadcast []engine.Invalidation) {
	s.mu.Lock()
	for _, key := range b.keys {
		delete(s.byKey, key)
	}
	s.nonEmpty.Store(len(s.byKey) > 0)
	s.mu.Unlock()
	slices.SortStableFunc(b.changes, func(a, b batchedChange) int { return cmp.Compare(a.index, b.index) })
	for _, c := range b.changes {
		if c.broadcast {
			broadcast = append(broadcast, c.Invalidation)
		} else {
			changes = append(changes, c.Invalidation)
		}
	}
	return changes, broadcast
}
