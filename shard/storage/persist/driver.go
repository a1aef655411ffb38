package persist

import (
	"sync"
	"time"
)

// Driver replaces a Store's goroutines and clock in the simulator. The Driver is responsible for calling Store.Maintain
// and Store.RetryWrites. Those calls, and any others that may wait for the disk, run as coroutines under its control.
type Driver interface {
	// Locker is held during a sync.
	sync.Locker
	// Wake requests a call to Store.Maintain. It must not block.
	Wake()
	Now() time.Time
	// Sleep and ChunkSize supply the shard.SnapshotOptions of the same names.
	Sleep(time.Duration)
	ChunkSize() int
}

// Maintain reserves disk space for the log, and syncs the log if the policy requires it. tick is true for the periodic
// call, once per second.
func (s *Store) Maintain(tick bool) { s.maintain(tick && Policy(s.policy.Load()) == EverySecond) }

// RetryWrites retries the log writes that have failed, if there are any.
func (s *Store) RetryWrites() {
	s.mu.Lock()
	failing := s.failed.err != nil
	s.mu.Unlock()
	if failing {
		s.retry()
	}
}

// now returns the time of the driver's clock, or the real time if d is nil.
func now(d Driver) time.Time {
	if d != nil {
		return d.Now()
	}
	return time.Now()
}
