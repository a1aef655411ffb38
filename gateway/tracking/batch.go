package tracking

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/engine"
)

// batchTimeout is the maximum time a batch is held before it is delivered. maxBatchedKeys limits the total number of
// keys in all batches. A saga that would exceed that limit runs without a batch.
const (
	batchTimeout   = 20 * time.Millisecond
	maxBatchedKeys = 1024
)

// batches collects the key changes made by the sagas (transactions) that this node coordinates. Redis reports one
// command's changes in order, and sends them to a BCAST client in a single message. In Troupe, the changes arrive
// separately from several nodes, so they must be collected to produce the same output.
type batches struct {
	active atomic.Bool // the node has tracking clients
	flush  func(changes, broadcast []engine.Invalidation)

	mu       sync.Mutex
	byKey    map[string]batchPosition
	nonEmpty atomic.Bool // byKey is not empty
}

// batch holds the changes to one saga's keys, regardless of which client made them.
type batch struct {
	keys    []string
	changes []batchedChange
}

// batchPosition is the position of a key in a batch.
type batchPosition struct {
	batch *batch
	index int
}

// batchedChange is a change and the index of its key in the batch. broadcast is true if the change is for BCAST
// clients, and false if it is for the clients that have read the key.
type batchedChange struct {
	engine.Invalidation
	index     int
	broadcast bool
}

// Active implements router.Tracker.
func (s *batches) Active() bool { return s.active.Load() }

// Batch implements router.Tracker.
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

// open starts a batch for keys, skipping any key that is already in another batch. It returns nil if the batch could
// exceed maxBatchedKeys.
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

// absorb moves each change whose key is batched into that batch, and returns the remaining changes.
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

// close ends a batch and returns its changes, in the order in which their keys were passed to Batch.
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
