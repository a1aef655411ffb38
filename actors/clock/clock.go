package clock

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"
)

// jumpThreshold is how far the wall clock must move relative to the monotonic clock before the Clock checks whether the
// machine was suspended. NTP slewing needs at least 20 s to move it that far, because Linux slews by at most 0.5 ms per
// second.
const jumpThreshold = 10 * time.Millisecond

// Clock is a node's source of time. It is safe for concurrent use, and its readings do not allocate.
type Clock struct {
	sim *Simulated // nil for the operating system's clock, which uses the fields below

	bootID       string // replaces the machine's boot ID if it is not empty
	shared       sharedTimer
	start        time.Time
	suspendedFor atomic.Int64 // total time suspended since start, in ns
	wallOffset   atomic.Int64 // wall clock minus monotonic clock at the last check, in ns
	mu           sync.Mutex   // guards the fields below
	// suspended returns the total time that the machine has been suspended since boot. ok is false if the system does
	// not report it.
	suspended        func() (d time.Duration, ok bool)
	suspendedAtStart time.Duration // the result of suspended at start
}

// System returns a clock that reads the operating system's time. Its lease time starts at zero.
func System() *Clock { return newClock(time.Now(), suspended) }

// SystemWithBootID is like System, but the clock reports the given boot ID. Tests use it to simulate a reboot.
func SystemWithBootID(id string) *Clock {
	c := System()
	c.bootID = id
	return c
}

func newClock(start time.Time, suspended func() (time.Duration, bool)) *Clock {
	c := &Clock{start: start, suspended: suspended}
	c.suspendedAtStart, _ = suspended()
	return c
}

// Now returns the node's wall-clock time. The result must not be compared with a result of time.Now, or be passed to
// time.Since, time.Until or a connection's deadline.
func (c *Clock) Now() time.Time { return c.WallAt(time.Now()) }

// UnixMilli returns the node's wall-clock time in Unix milliseconds.
func (c *Clock) UnixMilli() int64 { return c.WallAt(time.Now()).UnixMilli() }

// WallAt converts t, which must come from time.Now or a Ticker, to the node's wall-clock time.
func (c *Clock) WallAt(t time.Time) time.Time {
	if c.sim != nil {
		return c.sim.wallAt(t)
	}
	return t
}

// Elapsed returns the lease time, which is the time since the clock was created. It is unaffected by changes to the
// wall clock, and it includes time during which the machine was suspended.
func (c *Clock) Elapsed() time.Duration { return c.ElapsedAt(time.Now()) }

// ElapsedAt is like Elapsed, for a caller that has just read now from time.Now.
func (c *Clock) ElapsedAt(now time.Time) time.Duration {
	if c.sim != nil {
		return c.sim.elapsedAt(now)
	}
	return c.at(now, now.Round(0).Sub(c.start.Round(0)))
}

// BootID returns an identifier for the current boot of the machine, or "" if the system does not provide one.
func (c *Clock) BootID() string {
	if c.sim != nil {
		return c.sim.state.Load().bootID
	}
	return cmp.Or(c.bootID, systemBootID())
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
