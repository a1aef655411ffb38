package clock

import (
	"testing"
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

func TestNow(t *testing.T) {
	before := Now()
	time.Sleep(20 * time.Millisecond)
	if elapsed := Now() - before; elapsed < 20*time.Millisecond {
		t.Errorf("Now advanced by %v during a 20 ms sleep", elapsed)
	}
}

func BenchmarkAt(b *testing.B) {
	now := time.Now()
	for b.Loop() {
		At(now)
	}
}
