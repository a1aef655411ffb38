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
	batchTimeout = 20 * time.Millisecond
	maxBatched   = 1024
)

// batches collect the changes of the sagas that this node coordinates. They come from several nodes, and Redis tells those of one
// command in its order, and in one message to who follows prefixes.
type batches struct {
	tracked atomic.Bool // the node has clients that keep copies
	flush   func(changes, wide []engine.Invalidation)

	mu   sync.Mutex
	of   map[string]place // by key
	some atomic.Bool      // of is not empty
}

// batch is the changes of one saga's keys, whoever has made them.
type batch struct {
	keys    []string
	changes []placed
}

// place is where a key stands in a batch.
type place struct {
	batch *batch
	at    int
}

// placed is a change, the index of its key, and whether it is for clients that follow prefixes or for its readers.
type placed struct {
	engine.Invalidation
	at   int
	wide bool
}

// Tracked implements session.Copies.
func (s *batches) Tracked() bool { return s.tracked.Load() }

// Batch implements session.Copies.
func (s *batches) Batch(keys []string) (tell func()) {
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
	if len(s.of)+len(keys) > maxBatched {
		return nil
	}
	if s.of == nil {
		s.of = map[string]place{}
	}
	b := &batch{}
	for _, key := range keys {
		if _, taken := s.of[key]; !taken {
			s.of[key], b.keys = place{b, len(b.keys)}, append(b.keys, key)
		}
	}
	s.some.Store(len(s.of) > 0)
	return b
}

// keep takes the changes of keys that are in batches, and returns the others.
func (s *batches) keep(changes []engine.Invalidation, wide bool) (others []engine.Invalidation) {
	if !s.some.Load() {
		return changes
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range changes {
		if p, ok := s.of[string(c.Key)]; ok && len(p.batch.changes) < 2*maxBatched {
			p.batch.changes = append(p.batch.changes, placed{c, p.at, wide})
		} else {
			others = append(others, c)
		}
	}
	return others
}

// close ends a batch and returns its changes in the order of its keys.
func (s *batches) close(b *batch) (changes, wide []engine.Invalidation) {
	s.mu.Lock()
	for _, key := range b.keys {
		delete(s.of, key)
	}
	s.some.Store(len(s.of) > 0)
	s.mu.Unlock()
	slices.SortStableFunc(b.changes, func(a, b placed) int { return cmp.Compare(a.at, b.at) })
	for _, c := range b.changes {
		if c.wide {
			wide = append(wide, c.Invalidation)
		} else {
			changes = append(changes, c.Invalidation)
		}
	}
	return changes, wide
}
