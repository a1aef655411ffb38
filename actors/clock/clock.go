package clock

import (
	"sync"
	"sync/atomic"
	"time"
)

// jumpThreshold is how far the wall clock must move relative to the monotonic clock before the Clock checks whether the
// machine was suspended. NTP slewing needs at least 20 s to move it that far, because Linux slews by at most 0.5 ms per
// second.
const jumpThreshold = 10 * time.Millisecond

// Clock measures the time since its creation, including time during which the machine was suspended.
type Clock struct {
	start        time.Time
	suspendedFor atomic.Int64 // total time suspended since start, in ns
	wallOffset   atomic.Int64 // wall clock minus monotonic clock at the last check, in ns
	mu           sync.Mutex   // guards the fields below
	// suspended returns the total time that the machine has been suspended since boot. ok is false if the system does
	// not report it.
	suspended        func() (d time.Duration, ok bool)
	suspendedAtStart time.Duration // the result of suspended at start
}

func newClock(start time.Time, suspended func() (time.Duration, bool)) *Clock {
	c := &Clock{start: start, suspended: suspended}
	c.suspendedAtStart, _ = suspended()
	return c
}

var processClock = newClock(time.Now(), suspended)

// Now returns the time elapsed since the process started.
func Now() time.Duration { return At(time.Now()) }

// At returns the time elapsed between the start of the process and now, which must come from time.Now.
func At(now time.Time) time.Duration {
	return processClock.at(now, now.Round(0).Sub(processClock.start.Round(0)))
}

// at converts now to the time elapsed on c. wall is the same interval as measured by the wall clock. Querying the
// suspended time costs a system call, so at queries it only after the wall clock jumps, which happens when a machine
// resumes.
func (c *Clock) at(now time.Time, wall time.Duration) time.Duration {
	awake := now.Sub(c.start)
	if moved := int64(wall-awake) - c.wallOffset.Load(); moved > int64(jumpThreshold) || moved < -int64(jumpThreshold) {
		c.adjust(wall - awake)
	}
	return awake + time.Duration(c.suspendedFor.Load())
}

// adjust determines whether the wall clock jumped because it was set or because the machine was suspended. If the
// system cannot tell, adjust assumes a suspension, because it is safe for a lease to expire early.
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
