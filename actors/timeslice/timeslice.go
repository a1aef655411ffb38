// Package timeslice limits how long one client may occupy an event loop or a shard. It measures time instead of
// counting work, so the limit also covers commands that do not know their own cost. See docs/internals/budgets.md.
package timeslice

import (
	"sync/atomic"
	"time"
)

const (
	// Tick is the resolution of a Timer.
	Tick = 10 * time.Millisecond
	// sliceTicks is the length of a Slice. The first tick may come at once, so a Slice lasts for 20 to 30 ms.
	sliceTicks = 3
	// testReadsPerTick is the rate of a Timer after CountReads.
	testReadsPerTick = 2
)

// Slice is the time for which some work may run without interruption. The zero value has not started.
type Slice struct{ end uint64 }

// Timer is a coarse clock that is cheap enough to read after every command. It stops when it has not been read for the
// length of a Slice, so it does not wake an idle node. A pause of the whole process counts as a single tick. The zero
// value is ready for concurrent use.
type Timer struct {
	ticks     atomic.Uint64
	remaining atomic.Int32 // the ticks until the timer stops
	timer     atomic.Pointer[time.Timer]
	testing   atomic.Bool
}

// CountReads makes the timer advance when it is read, and no longer with time. Tests use it to interrupt short calls.
func (t *Timer) CountReads() { t.testing.Store(true) }

// Ticks returns the number of ticks so far.
func (t *Timer) Ticks() uint64 {
	if t.remaining.Load() == sliceTicks {
		return t.ticks.Load()
	}
	if t.testing.Load() {
		return t.ticks.Add(1) / testReadsPerTick
	}
	if t.remaining.Swap(sliceTicks) == 0 {
		t.scheduleTick()
	}
	return t.ticks.Load()
}

// Spent reports whether s has ended. The first call starts s and returns false, so work always makes progress.
func (t *Timer) Spent(s *Slice) bool {
	now := t.Ticks()
	if s.end == 0 {
		s.end = now + sliceTicks
	}
	return now >= s.end
}

// UntilNextTick returns a short Slice, for work that has already spent one and loses nothing by being interrupted.
func (t *Timer) UntilNextTick() Slice { return Slice{end: t.Ticks() + 1} }

// scheduleTick must be called only while no tick is scheduled.
func (t *Timer) scheduleTick() {
	if timer := t.timer.Load(); timer != nil {
		timer.Reset(Tick)
	} else {
		t.timer.Store(time.AfterFunc(Tick, t.tick))
	}
}

func (t *Timer) tick() {
	t.ticks.Add(1)
	if t.remaining.Add(-1) > 0 {
		t.scheduleTick()
	}
}
