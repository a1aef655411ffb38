package clock

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Simulated controls the clock of a simulated machine. It is built on package time, so inside testing/synctest it must
// be created and used in one bubble. It is safe for concurrent use.
type Simulated struct {
	clock Clock
	state atomic.Pointer[simulatedState] // replaced under mu, so that readings never block

	mu      sync.Mutex // also guards the tickers' fields
	paused  bool
	tickers []*simulatedTicker // the running tickers, in the order in which they were started
}

// simulatedState maps package time to the time of a simulated machine. It is immutable once published.
type simulatedState struct {
	since   time.Time     // the package time of the last change
	elapsed time.Duration // the lease time at since
	epoch   time.Time     // the wall-clock time at a lease time of zero
	drift   float64
	bootID  string
}

func (st *simulatedState) elapsedAt(t time.Time) time.Duration {
	d := t.Sub(st.since)
	return st.elapsed + d + time.Duration(float64(d)*st.drift)
}

// NewSimulated returns a running clock that agrees with package time and has the given boot ID.
func NewSimulated(bootID string) *Simulated {
	s, now := &Simulated{}, time.Now()
	s.clock.sim = s
	s.state.Store(&simulatedState{since: now, epoch: now.Round(0), bootID: bootID})
	return s
}

// Clock returns the clock that s controls. Successive runs of a node on the same machine may share it.
func (s *Simulated) Clock() *Clock { return &s.clock }

func (s *Simulated) elapsedAt(t time.Time) time.Duration { return s.state.Load().elapsedAt(t) }

func (s *Simulated) wallAt(t time.Time) time.Time {
	st := s.state.Load()
	return st.epoch.Add(st.elapsedAt(t))
}

// update publishes a changed copy of the state, whose since and elapsed fields describe the present.
func (s *Simulated) update(change func(*simulatedState)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st, now := *s.state.Load(), time.Now()
	st.since, st.elapsed = now, st.elapsedAt(now)
	change(&st)
	s.state.Store(&st)
}

// SetOffset sets the wall clock to package time plus offset, which may be negative. It affects neither the lease time
// nor the tickers.
func (s *Simulated) SetOffset(offset time.Duration) {
	s.update(func(st *simulatedState) { st.epoch = st.since.Round(0).Add(offset - st.elapsed) })
}

// Jump is like SetOffset, but moves the wall clock by d from its current value.
func (s *Simulated) Jump(d time.Duration) {
	s.update(func(st *simulatedState) { st.epoch = st.epoch.Add(d) })
}

// SetDrift makes the wall clock and the lease time advance by 1+drift seconds per second from now on. For example,
// -0.01 is a clock that runs 1% slow. Each ticker adopts the new rate after its next tick. SetDrift panics unless drift
// is greater than -1.
func (s *Simulated) SetDrift(drift float64) {
	if !(drift > -1) {
		panic("clock: drift must be greater than -1")
	}
	s.update(func(st *simulatedState) { st.drift = drift })
}

// SetBootID changes the boot ID, as a reboot does. Call it while no node is using the clock.
func (s *Simulated) SetBootID(id string) {
	s.update(func(st *simulatedState) { st.bootID = id })
}

// Pause withholds all ticks until Resume is called. The time keeps advancing, as it does for a stopped process.
func (s *Simulated) Pause() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.paused = true
	for _, t := range s.tickers {
		t.cancel()
	}
}

// Resume ends a pause, and makes every running ticker tick at once. It does nothing if the clock is not paused.
func (s *Simulated) Resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.paused {
		return
	}
	s.paused = false
	for _, t := range s.tickers {
		t.tick()
	}
}

// simulatedTicker is a ticker of a Simulated clock. Its unexported methods require sim.mu.
type simulatedTicker struct {
	sim    *Simulated
	ticks  chan time.Time
	period time.Duration
	timer  *time.Timer // nil while the ticker is stopped or paused
}

// Reset implements Ticker.Reset.
func (t *simulatedTicker) Reset(period time.Duration) {
	if period <= 0 {
		panic("clock: ticker period must be positive")
	}
	s := t.sim
	s.mu.Lock()
	defer s.mu.Unlock()
	t.cancel()
	t.period = period
	if !slices.Contains(s.tickers, t) {
		s.tickers = append(s.tickers, t)
	}
	if !s.paused {
		t.schedule()
	}
}

// Stop implements Ticker.Stop.
func (t *simulatedTicker) Stop() {
	s := t.sim
	s.mu.Lock()
	defer s.mu.Unlock()
	t.cancel()
	s.tickers = slices.DeleteFunc(s.tickers, func(other *simulatedTicker) bool { return other == t })
}

// tick delivers a tick, unless the previous one has not been received, and schedules the next.
func (t *simulatedTicker) tick() {
	select {
	case t.ticks <- time.Now():
	default:
	}
	t.schedule()
}

func (t *simulatedTicker) schedule() {
	s := t.sim
	var timer *time.Timer
	timer = time.AfterFunc(time.Duration(float64(t.period)/(1+s.state.Load().drift)), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if t.timer == timer { // Otherwise the tick was cancelled after the timer had fired.
			t.tick()
		}
	})
	t.timer = timer
}

// cancel cancels the next tick, and discards a tick that has not been received.
func (t *simulatedTicker) cancel() {
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
	select {
	case <-t.ticks:
	default:
	}
}
