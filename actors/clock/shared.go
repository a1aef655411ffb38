package clock

import (
	"math"
	"slices"
	"sync"
	"time"
)

// NewSharedTicker returns a running ticker for background work that continues while the node is idle. All shared
// tickers of a Clock run on one timer, and each ticks at the multiples of its period. Tickers whose periods divide each
// other therefore wake the process together, which matters because a wakeup costs more than most of this work. The
// first tick comes after at most one period, and so does the first one after Reset. NewSharedTicker panics if period is
// not positive.
//
// A simulated clock returns an ordinary ticker, because tickers with different phases produce more interleavings.
func (c *Clock) NewSharedTicker(period time.Duration) *Ticker {
	if c.sim != nil {
		return c.NewTicker(period)
	}
	t := &sharedTicker{owner: &c.shared, ticks: make(chan time.Time, 1)}
	t.Reset(period)
	return &Ticker{C: t.ticks, source: t}
}

// sharedTimer drives the shared tickers of a Clock.
type sharedTimer struct {
	mu      sync.Mutex // also guards the tickers' fields
	tickers []*sharedTicker
	timer   *time.Timer // nil while there are no tickers
	origin  time.Time   // when the timer was created; ticks are due at multiples of their period after it
}

// fire delivers the ticks that are due. A ticker drops a tick if its previous one has not been received.
func (s *sharedTimer) fire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for _, t := range s.tickers {
		if now.Sub(s.origin) < t.due {
			continue
		}
		select {
		case t.ticks <- now:
		default:
		}
		t.scheduleAfter(now)
	}
	s.arm()
}

// arm sets the timer to the earliest tick, or releases it if there are no tickers. The caller must hold s.mu.
func (s *sharedTimer) arm() {
	if s.timer == nil {
		return
	}
	if len(s.tickers) == 0 {
		s.timer.Stop()
		s.timer = nil
		return
	}
	earliest := time.Duration(math.MaxInt64)
	for _, t := range s.tickers {
		earliest = min(earliest, t.due)
	}
	s.timer.Reset(earliest - time.Since(s.origin))
}

// sharedTicker is a ticker of a sharedTimer.
type sharedTicker struct {
	owner  *sharedTimer
	ticks  chan time.Time
	period time.Duration
	due    time.Duration // the time of the next tick, relative to owner.origin
}

// Reset implements Ticker.Reset.
func (t *sharedTicker) Reset(period time.Duration) {
	if period <= 0 {
		panic("clock: ticker period must be positive")
	}
	s := t.owner
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer == nil {
		s.origin, s.timer = time.Now(), time.AfterFunc(period, s.fire)
	}
	t.detach()
	t.period = period
	t.scheduleAfter(time.Now())
	s.tickers = append(s.tickers, t)
	s.arm()
}

// Stop implements Ticker.Stop.
func (t *sharedTicker) Stop() {
	s := t.owner
	s.mu.Lock()
	defer s.mu.Unlock()
	t.detach()
	s.arm()
}

func (t *sharedTicker) scheduleAfter(now time.Time) {
	t.due = now.Sub(t.owner.origin).Truncate(t.period) + t.period
}

// detach removes the ticker from its timer, and discards a tick that has not been received.
func (t *sharedTicker) detach() {
	t.owner.tickers = slices.DeleteFunc(t.owner.tickers, func(other *sharedTicker) bool { return other == t })
	select {
	case <-t.ticks:
	default:
	}
}
