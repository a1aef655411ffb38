package clock

import (
	"testing"
	"testing/synctest"
	"time"
)

// machine simulates the clocks of a machine that can be suspended and whose time can be set.
type machine struct {
	start               time.Time
	awake, asleep, skew time.Duration
	reportsSuspension   bool
}

func (m *machine) read(c *Clock) time.Duration {
	return c.at(m.start.Add(m.awake), m.awake+m.asleep+m.skew)
}

func TestSuspendedTimeCounts(t *testing.T) {
	for _, reports := range []bool{true, false} {
		m := &machine{start: time.Now(), reportsSuspension: reports}
		c := newClock(m.start, func() (time.Duration, bool) { return 7*time.Hour + m.asleep, m.reportsSuspension })
		check := func(step string, want time.Duration) {
			t.Helper()
			if got := m.read(c); got != want {
				t.Errorf("system reports suspension = %v, %s: got %v, want %v", reports, step, got, want)
			}
		}
		m.awake = time.Second
		check("awake", time.Second)
		m.asleep = 5 * time.Second
		check("after a suspension", 6*time.Second)
		m.awake += time.Second
		check("awake again", 7*time.Second)
		m.skew = -time.Hour
		check("clock set back", 7*time.Second)
		if m.skew = 0; reports {
			check("clock set forward", 7*time.Second)
			m.asleep += time.Minute
			check("after a second suspension", 67*time.Second)
		} else if m.read(c) < 7*time.Second {
			t.Error("time went backwards")
		}
	}
}

func TestSystemClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := System()
		ticker := c.NewTicker(time.Second)
		defer ticker.Stop()
		<-ticker.C
		ticker.Reset(time.Minute)
		<-ticker.C
		if got, want := c.Elapsed(), time.Minute+time.Second; got != want {
			t.Errorf("Elapsed: got %v, want %v", got, want)
		}
		if got, want := c.UnixMilli(), time.Now().UnixMilli(); got != want {
			t.Errorf("UnixMilli: got %d, want %d", got, want)
		}
	})
}

func TestReadingsDoNotAllocate(t *testing.T) {
	for name, c := range map[string]*Clock{"system": System(), "simulated": NewSimulated("boot").Clock()} {
		if n := testing.AllocsPerRun(100, func() { c.Now(); c.UnixMilli(); c.Elapsed() }); n != 0 {
			t.Errorf("%s clock: %v allocations", name, n)
		}
	}
}

func BenchmarkElapsedAt(b *testing.B) {
	c, now := System(), time.Now()
	for b.Loop() {
		c.ElapsedAt(now)
	}
}
