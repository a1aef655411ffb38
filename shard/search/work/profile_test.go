package work

import (
	"testing"
	"time"
)

type manualClock struct{ now time.Duration }

func (c *manualClock) Elapsed() time.Duration { return c.now }

func TestStageExcludesTheStagesThatItCalls(t *testing.T) {
	clock := &manualClock{}
	b := Budget{profile: &Profile{Clock: clock}}
	for range 2 {
		outer := b.Begin("outer")
		clock.now++
		inner := b.Begin("inner")
		clock.now += 10
		inner.End(3)
		clock.now += 100
		outer.End(1)
		clock.now += 1000
	}
	for i, want := range []Stage{{"outer", 202, 2}, {"inner", 20, 6}} {
		if got := *b.profile.Stages[i]; got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}
