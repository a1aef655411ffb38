package search

import (
	"cmp"
	"runtime"
	"time"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/work"
)

const (
	// maxInlineSlices is the number of slices after which a search leaves its event loop or its batch. It does so after
	// maxInlineTime at the latest, because loading one document can take much longer than a slice.
	maxInlineSlices = 16
	maxInlineTime   = 10 * time.Millisecond
	// maxSpins is how often a search tries again before it leaves its event loop in order to wait. That takes about as
	// long as one update of an index.
	maxSpins = 64
)

// A search continues even if its client has gone, so these limits apply whatever its TIMEOUT is. The second applies
// while all keys are locked.
const (
	maxTimeout       = 60 * time.Second
	maxLockedTimeout = 5 * time.Second
)

// Timeout returns the time limit of a call that has asked for the given one, where 0 asks for the maximum.
func (t Target) Timeout(requested time.Duration) time.Duration {
	limit := maxTimeout
	if t.Locked {
		limit = maxLockedTimeout
	}
	return min(cmp.Or(requested, limit), limit)
}

// ErrTimeout is the reply to a call that has exceeded its TIMEOUT.
const ErrTimeout reply.Error = "Timeout limit was reached"

// supervision is the state with which a Search implements work.Supervisor.
type supervision struct {
	budget     work.Budget
	memory     engine.Reservation
	slices     int
	timeout    time.Duration
	firstPause time.Duration // by clock.Clock.Elapsed, or 0 if there has been none

	holdsIndex, holdsShard bool
}

// Budget returns the budget for all work of the search on this node.
func (s *Search) Budget() *work.Budget { return &s.budget }

// Reserve implements work.Supervisor.
func (s *Search) Reserve(bytes int) error {
	fits := s.memory.Resize(s.node.opts.Memory, s.memory.Size()+bytes)
	if !fits {
		return reply.ErrCallMemory
	}
	return nil
}

// Pause implements work.Supervisor.
func (s *Search) Pause() error {
	now := s.node.opts.Clock.Elapsed()
	s.firstPause = cmp.Or(s.firstPause, now)
	if now-s.firstPause > maxInlineTime {
		s.slices = max(s.slices, maxInlineSlices)
	}
	switch {
	case now-s.firstPause > s.timeout:
		return ErrTimeout
	case s.target.Batched && s.slices >= maxInlineSlices:
		return ErrSlow
	case s.holdsShard: // The document would change.
		s.slices++
		return s.check()
	case s.holdsIndex:
		s.unlockIndex()
		s.endSlice()
		return s.lockIndex()
	}
	s.endSlice()
	return s.check()
}

// endSlice lets other goroutines run if the search has taken long. It must hold no lock.
func (s *Search) endSlice() {
	s.slices++
	if s.slices > maxInlineSlices {
		s.caller.Detach()
		runtime.Gosched()
	}
}

// acquire takes a lock without blocking an event loop.
func (s *Search) acquire(tryLock func() bool, lock func()) {
	for range maxSpins {
		if tryLock() {
			return
		}
		runtime.Gosched()
	}
	s.caller.Detach()
	lock()
}

// lockIndex takes the read lock, which it keeps even if it returns an error.
func (s *Search) lockIndex() error {
	s.acquire(s.index.mu.TryRLock, s.index.mu.RLock)
	s.holdsIndex = true
	return cmp.Or(s.check(), s.index.failure)
}

func (s *Search) unlockIndex() {
	if s.holdsIndex {
		s.holdsIndex = false
		s.index.mu.RUnlock()
	}
}

// visit calls f under the mailbox lock of one of the node's shards. As long as the pin has not been revoked, that shard
// has the source that the summary lists.
func (s *Search) visit(shard int, f func(*source) error) error {
	var err error
	h, slices := s.node.opts.Shards.Get(shard), s.slices
	s.holdsShard = true
	visited := h.TryVisit(func() { err = s.runOnShard(shard, f) })
	if !visited {
		err = s.callShard(shard, f)
	}
	s.holdsShard = false
	if s.slices > slices {
		s.endSlice()
	}
	return err
}

// callShard is like visit, but always leaves the event loop. The shard reports its memory afterwards.
func (s *Search) callShard(shard int, f func(*source) error) error {
	s.caller.Detach()
	var err error = reply.ErrInternal // The shard's supervisor handles a panic.
	s.node.opts.Shards.Get(shard).Visit(func() { err = s.runOnShard(shard, f) })
	return err
}

func (s *Search) runOnShard(shard int, f func(*source) error) error {
	if err := s.check(); err != nil {
		return err
	}
	return f(s.summary.sources[shard])
}
