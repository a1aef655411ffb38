package persist

import (
	"sync"
	"time"
)

// Driver takes the place of a Store's goroutines and clock, in the simulator. It calls Tend and Retry. These, and all other calls
// that may wait for the disk, run as its coroutines.
type Driver interface {
	// Locker is held during a sync.
	sync.Locker
	// Stir asks for a call of Tend. It must not block.
	Wake()
	Now() time.Time
	// Sleep and Chunk are those of shard.Copy.
	Sleep(time.Duration)
	ChunkSize() int
}

// Tend reserves room for the log, and makes that durable if the policy wants it. tick tells that another second has passed.
func (s *Store) Maintain(tick bool) { s.maintain(tick && Policy(s.policy.Load()) == EverySecond) }

// Retry tries again to write what the disk has not taken, if there is any.
func (s *Store) RetryWrites() {
	s.mu.Lock()
	failing := s.failed.err != nil
	s.mu.Unlock()
	if failing {
		s.retry()
	}
}

// now returns the time by the driver's clock, if there is one.
func now(d Driver) time.Time {
	if d != nil {
		return d.Now()
	}
	return time.Now()
}
