package gcpolicy

import (
	"math"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
)

const mb = 1 << 20

func TestPercentForLiveHeap(t *testing.T) {
	for live, want := range map[uint64]int{
		0: 400, mb: 400, 8 * mb: 200, 16 * mb: 75, 32 * mb: 50, 160 * mb: 30, 1 << 40: 25,
	} {
		if got := percentFor(live, 0); got != want {
			t.Errorf("%d MB live: %d %%, want %d", live/mb, got, want)
		}
	}
}

func TestSmallPercentChangesAreSkipped(t *testing.T) {
	p := policy{}
	for _, c := range []struct{ live, want int }{
		{mb, 400}, {2 * mb, 0}, {32 * mb, 50}, {33 * mb, 0}, {160 * mb, 30}, {200 * mb, 0}, {mb, 400},
	} {
		if got, _ := p.step(&sample{live: uint64(c.live)}); got != c.want {
			t.Errorf("%d MB live: set %d, want %d", c.live/mb, got, c.want)
		}
	}
}

func TestForcesCollectionWhenDue(t *testing.T) {
	start := time.Unix(1000, 0)
	first := sample{now: start, cycles: 3, live: 90 * mb, heap: 100 * mb, commandCount: 7}
	for _, c := range []struct {
		name string
		cost time.Duration
		next sample
		want bool
	}{
		{"due", 0, sample{now: start.Add(minForcedInterval), cycles: 3, heap: 100 * mb, commandCount: 8}, true},
		{"too early", 0, sample{now: start.Add(minForcedInterval - 1), cycles: 3, heap: 100 * mb, commandCount: 8},
			false},
		{"idle", 0, sample{now: start.Add(minForcedInterval), cycles: 3, heap: 100 * mb, commandCount: 7}, false},
		{"small heap", 0,
			sample{now: start.Add(minForcedInterval), cycles: 3, heap: minForcedHeap - 1, commandCount: 8}, false},
		{"collected in the meantime", 0,
			sample{now: start.Add(minForcedInterval), cycles: 4, heap: 100 * mb, commandCount: 8}, false},
		{"expensive and too early", time.Second,
			sample{now: start.Add(19 * time.Second), cycles: 3, heap: 100 * mb, commandCount: 8}, false},
		{"expensive but due", time.Second,
			sample{now: start.Add(20 * time.Second), cycles: 3, heap: 100 * mb, commandCount: 8}, true},
	} {
		p := policy{lastForcedDuration: c.cost}
		if _, collect := p.step(&first); collect {
			t.Fatalf("%s: collected immediately", c.name)
		}
		if _, collect := p.step(&c.next); collect != c.want {
			t.Errorf("%s: collect %v, want %v", c.name, collect, c.want)
		}
	}
}

// TestBacksOffWhenLittleIsFreed checks that forced collections become less frequent if they free little, as on a node
// that only serves reads.
func TestBacksOffWhenLittleIsFreed(t *testing.T) {
	p := policy{}
	s := sample{now: time.Unix(1000, 0), heap: 100 * mb, live: 100 * mb}
	p.step(&s)
	for i, freed := range []uint64{1, 1, 50, 1, 1, 1, 1, 1, 1, 1} {
		want := []time.Duration{10, 20, 30, 10, 20, 30, 30, 30, 30, 30}[i] * time.Second
		s.commandCount++
		s.now = s.now.Add(want - 1)
		if _, collect := p.step(&s); collect {
			t.Fatalf("%d: collected before %v", i, want)
		}
		s.now = s.now.Add(1)
		if _, collect := p.step(&s); !collect {
			t.Fatalf("%d: did not collect after %v", i, want)
		}
		s.cycles++
		s.live = s.heap - freed*mb
		p.step(&s)
	}
}

func TestCollectsSoonAfterSpike(t *testing.T) {
	p := policy{}
	s := sample{now: time.Unix(1000, 0), heap: 20 * mb, live: 2 * mb}
	p.step(&s)
	s.cycles, s.live = 1, 14*mb
	p.step(&s)
	s.commandCount, s.now = 1, s.now.Add(intervalAfterSpike)
	if _, collect := p.step(&s); !collect {
		t.Error("no prompt collection after a spike in the live heap")
	}
}

func TestLongestInHistogram(t *testing.T) {
	inf := math.Inf(1)
	for _, c := range []struct {
		counts []uint64
		want   time.Duration
	}{{[]uint64{0, 0, 0}, 0}, {[]uint64{5, 1, 0}, 2 * time.Millisecond}, {[]uint64{0, 0, 1}, 2 * time.Millisecond},
		{[]uint64{1, 0, 0}, time.Millisecond}} {
		h := &metrics.Float64Histogram{Counts: c.counts, Buckets: []float64{0, 0.001, 0.002, inf}}
		if got := longestInHistogram(h); got != c.want {
			t.Errorf("%v: %v, want %v", c.counts, got, c.want)
		}
	}
}

// TestReleasesMemoryAfterBurst checks that spare memory is released once, idleAfter after a burst. Memory that could
// not be released must not trigger another attempt.
func TestReleasesMemoryAfterBurst(t *testing.T) {
	start := time.Unix(1000, 0)
	var p policy
	for i, c := range []struct {
		after    time.Duration
		activity uint64
		held     uint64
		want     bool
	}{
		// Startup counts as a burst.
		{0, 0, 9 * mb, false}, {idleAfter, 0, 9 * mb, true}, {2 * idleAfter, 0, 7 * mb, false},
		{10 * idleAfter, 5, 30 * mb, false}, {11*idleAfter - 1, 5, 30 * mb, false}, {11 * idleAfter, 5, 30 * mb, true},
		{12 * idleAfter, 5, 20 * mb, false}, {20 * idleAfter, 5, 20 * mb, false},
		// Less than minReleaseBytes above the 20 MB floor.
		{30 * idleAfter, 6, 23 * mb, false}, {31 * idleAfter, 6, 23 * mb, false},
		{40 * idleAfter, 7, 24 * mb, false}, {41 * idleAfter, 7, 24 * mb, true},
	} {
		s := sample{now: start.Add(c.after), commandCount: c.activity, live: 5 * mb, retained: c.held}
		if got := p.shouldRelease(&s); got != c.want {
			t.Errorf("%d: shouldRelease = %v, want %v", i, got, c.want)
		}
	}
}

func TestForcedCollectionRecordsCostAndPause(t *testing.T) {
	t.Setenv("GOGC", "")
	tuner := Start(clock.System(), Readings{
		CommandCount: func() uint64 { return 0 }, UsedMemory: func() int64 { return 0 },
		ScriptMemory: func() int { return 0 },
	}, false)
	tuner.apply(&sample{now: time.Unix(1, 0), live: mb})
	tuner.apply(&sample{now: time.Unix(1000, 0), live: mb, heap: minForcedHeap, commandCount: 1})
	tuner.Stop()
	if tuner.policy.lastForcedDuration == 0 || LongestPause() == 0 {
		t.Errorf("cost %v, longest pause %v", tuner.policy.lastForcedDuration, LongestPause())
	}
}

func TestBusyNodeReleasesOnceAfterLosingData(t *testing.T) {
	var p policy
	s := sample{now: time.Unix(1, 0)}
	for _, phase := range []struct {
		usedMiB           int64
		seconds, releases int
	}{{1000, 60, 0}, {990, 60, 0}, {500, 5, 0}, {1000, 5, 0}, {500, 60, 1}} {
		releases := 0
		for range phase.seconds {
			s.now, s.commandCount, s.used = s.now.Add(time.Second), s.commandCount+1, phase.usedMiB<<20
			if p.shouldRelease(&s) {
				releases++
			}
		}
		if releases != phase.releases {
			t.Errorf("%+v: memory was released %d times", phase, releases)
		}
	}
}

func TestLargeScriptsRaiseThePercentageForAWhile(t *testing.T) {
	var p policy
	s := sample{now: time.Unix(1, 0), live: 30 << 20, scripts: 50 << 20}
	during, _ := p.step(&s)
	s.now, s.scripts = s.now.Add(scriptPeakLifetime), 0
	between, _ := p.step(&s)
	s.now = s.now.Add(sampleInterval)
	after, _ := p.step(&s)
	if during <= maxPercent || between != 0 || after != percentFor(s.live, 0) {
		t.Errorf("the percentage is set to %d during a script, to %d soon after it, and then to %d",
			during, between, after)
	}
}
