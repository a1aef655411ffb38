package timeslice

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSliceEndsAndTimerStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var timer Timer
		for range 2 {
			var s Slice
			for i, want := range []bool{false, false, false, true} {
				if got := timer.Spent(&s); got != want {
					t.Errorf("after %d ticks: spent = %v", i, got)
				}
				time.Sleep(Tick + time.Millisecond)
			}
			before := timer.Ticks()
			time.Sleep(time.Hour)
			if ticks := timer.Ticks() - before; ticks != sliceTicks {
				t.Errorf("an idle timer has ticked %d times", ticks)
			}
		}
	})
}
