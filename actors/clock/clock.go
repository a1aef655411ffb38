package clock

import (
	"sync"
	"sync/atomic"
	"time"
)

// jump is how far the wall clock must have moved against the monotonic one before a
// suspended machine is thought of. A clock that is being corrected takes at least 20 s
// for it, as Linux corrects by 0.5 ms a second at most.
const jumpThreshold = 10 * time.Millisecond

// Clock counts from its making on.
type Clock struct {
	start        time.Time
	suspendedFor atomic.Int64 // how long the machine was suspended since, ns
	wallOffset   atomic.Int64 // how far the wall clock had moved against the monotonic one when that was looked at last, ns
	mu           sync.Mutex   // guards what follows
	// suspended returns how long the machine has been suspended since it was started. ok
	// is false where the system does not tell.
	suspended        func() (d time.Duration, ok bool)
	suspendedAtStart time.Duration // what it returned at the beginning
}

func newClock(start time.Time, suspended func() (time.Duration, bool)) *Clock {
	c := &Clock{start: start, suspended: suspended}
	c.suspendedAtStart, _ = suspended()
	return c
}

var processClock = newClock(time.Now(), suspended)

// Now returns how long ago the process was started.
func Now() time.Duration { return At(time.Now()) }

// At returns how long after the start of the process now was, which comes from time.Now.
func At(now time.Time) time.Duration {
	return processClock.at(now, now.Round(0).Sub(processClock.start.Round(0)))
}

// at returns the time of now, given how far the wall clock has come since the beginning.
// A machine that wakes up has its wall clock set forward: only then is the system asked,
// which takes a system call.
func (c *Clock) at(now time.Time, wall time.Duration) time.Duration {
	awake := now.Sub(c.start)
	if moved := int64(wall-awake) - c.wallOffset.Load(); moved > int64(jumpThreshold) || moved < -int64(jumpThreshold) {
		c.adjust(wall - awake)
	}
	return awake + time.Duration(c.suspendedFor.Load())
}

// look finds out why the wall clock has moved: it was set, or the machine slept. Where the
// system does not tell, it slept: a lease that ends too early does no harm.
func (c *Clock) adjust(offset time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	moved := int64(offset) - c.wallOffset.Load()
	if d, ok := c.suspended(); ok {
		c.suspendedFor.Store(int64(d - c.suspendedAtStart))
	} else if moved > 0 {
		c.suspendedFor.Add(moved)
	}
	c.wallOffset.Store(int64(offset))
}
