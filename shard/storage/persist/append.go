package persist

import (
	"errors"
	"slices"
)

// errNoSpace means that the rest of the reserved space is needed for the node's own log.
var errNoSpace = errors.New("no disk space for replicas")

// Append writes entries of replicated logs with a single system call, and returns the offset at their end. It does not
// retain their payloads. If it returns an error, the entries must not be acknowledged. They keep their place in the
// journal nevertheless, and are written once the disk accepts them.
func (s *Store) Append(entries ...Entry) (offset uint64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writeOrBuffer(entries...)
	return s.end + s.failed.bytes, s.failure()
}

// ReplicaErr returns an error while the node must not receive anything for its replicas, because a write or a sync has
// failed or the disk is almost out of space. That limits what Append has to keep in memory.
func (s *Store) ReplicaErr() error {
	if !s.full.Load() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.failure(); err != nil || s.reserved-s.segments[len(s.segments)-1].size >= reserveForOwnLog {
		return err
	}
	return errNoSpace
}

// syncWaiter is a function that waits for the journal to be durable up to an offset.
type syncWaiter struct {
	offset uint64
	f      func()
}

// Stored reports whether the entries up to offset, which Append has written, may be acknowledged under the current
// policy. If they need a sync first, it returns false and calls f after that sync, on the syncer's goroutine.
func (s *Store) Stored(offset uint64, f func()) bool {
	sy := &s.syncer
	if !s.syncsFirst() || sy.durable.Load() >= offset {
		return true
	}
	sy.mu.Lock()
	defer sy.mu.Unlock()
	sy.waiters = append(sy.waiters, syncWaiter{offset, f})
	sy.wake()
	return false
}

func (sy *syncer) hasWaiters() bool {
	sy.mu.Lock()
	defer sy.mu.Unlock()
	return len(sy.waiters) > 0
}

// notifyWaiters calls the functions that Stored has deferred and whose entries are durable.
func (sy *syncer) notifyWaiters() {
	var due []func()
	sy.mu.Lock()
	sy.waiters = slices.DeleteFunc(sy.waiters, func(w syncWaiter) bool {
		durable := w.offset <= sy.durable.Load()
		if durable {
			due = append(due, w.f)
		}
		return durable
	})
	sy.mu.Unlock()
	for _, f := range due {
		f()
	}
}
