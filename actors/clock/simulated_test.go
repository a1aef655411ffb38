package clock

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSimulatedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSimulated("first")
		c := s.Clock()
		check := func(step string, offset, elapsed time.Duration) {
			t.Helper()
			if got := time.Until(c.Now()); got != offset || c.Elapsed() != elapsed {
				t.Errorf("%s: offset %v and lease time %v, want %v and %v", step, got, c.Elapsed(), offset, elapsed)
			}
		}
		time.Sleep(time.Second)
		check("unchanged", 0, time.Second)
		s.SetOffset(time.Hour)
		check("set forward", time.Hour, time.Second)
		s.Jump(-2 * time.Hour)
		check("jumped back", -time.Hour, time.Second)
		s.SetDrift(0.25)
		check("drift begins", -time.Hour, time.Second)
		time.Sleep(4 * time.Second)
		check("running fast", -time.Hour+time.Second, 6*time.Second)
		s.SetDrift(-0.5)
		s.SetOffset(0)
		s.Pause()
		time.Sleep(4 * time.Second)
		check("running slow while paused", -2*time.Second, 8*time.Second)
		before := c.BootID()
		s.SetBootID("second")
		if before != "first" || c.BootID() != "second" {
			t.Errorf("boot IDs: got %q and %q", before, c.BootID())
		}
	})
}

func TestSimulatedTicker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSimulated("boot")
		ticker := s.Clock().NewTicker(time.Second)
		// expect waits for a tick, and checks how long that took. A wait of never means that no tick arrived.
		const never = time.Hour
		expect := func(step string, ticker *Ticker, want time.Duration) {
			t.Helper()
			began := time.Now()
			select {
			case <-ticker.C:
			case <-time.After(never):
			}
			if got := time.Since(began); got != want {
				t.Errorf("%s: waited %v, want %v", step, got, want)
			}
		}
		expect("first tick", ticker, time.Second)
		s.Jump(time.Minute)
		s.Resume()
		expect("after a jump and a needless Resume", ticker, time.Second)

		time.Sleep(1500 * time.Millisecond) // leaves a tick unreceived
		s.Pause()
		late := s.Clock().NewTicker(time.Second)
		expect("paused", ticker, never)
		expect("started while paused", late, never)
		s.Resume()
		expect("resumed", ticker, 0)
		expect("resumed for the first time", late, 0)
		expect("after the pause", ticker, time.Second)
		late.Stop()

		s.SetDrift(1)
		ticker.Reset(4 * time.Second)
		expect("reset on a fast clock", ticker, 2*time.Second)
		ticker.Stop()
		s.Pause()
		s.Resume()
		expect("stopped", ticker, never)
	})
}
