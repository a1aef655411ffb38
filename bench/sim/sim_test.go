package sim

import (
	"flag"
	"os"
	"reflect"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

var (
	seeds         = flag.Int("seeds", 12, "number of seeds to run for each kind of world")
	first         = flag.Uint64("seed", 1, "first seed")
	worlds        = flag.Int("worlds", 1, "number of worlds in which every fault point is tried")
	keepGoing     = flag.Bool("keep-going", false, "continue after a seed has failed")
	traceFailures = flag.Bool("trace-failures", false, "log a trace of each world that fails")
)

// allFaults enables all common faults. Several nodes may fail at once if their data survives the failure.
var allFaults = Faults{
	Drop: 0.02, Duplicate: 0.05, Slow: 0.05, Panic: 0.002, Stall: 0.01, Lag: 0.2, Cut: 0.02, Pause: 0.02, Crash: 0.03,
	Move: 0.05, Skew: 2000,
}

// A scenario is a kind of world. It generates one world's options for each seed.
type scenario struct {
	name   string
	shards int
	// covers lists, separated by spaces, the Stats fields that must be nonzero when summed over the scenario's worlds.
	covers   string
	generate func(seed uint64) Options
}

var scenarios = slices.Concat([]scenario{
	{"node", 4, "Panics Stalls Batches Expired SharedLocks", func(seed uint64) Options {
		o := Options{Nodes: 1, Clients: 3 + int(seed%4), Calls: 10}
		if seed%2 == 1 {
			o.Faults = Faults{Panic: 0.01, Stall: 0.1}
		}
		return o
	}},
	{"calm", 6, "Commits Blocked Handoffs Wounds Batches Expired SharedLocks Workspaces", cluster(Faults{})},
	{"lossy", 6, "Dropped Duplicated Slowed Panics Skewed Confirms Batches Expired SharedLocks Workspaces",
		cluster(Faults{Drop: 0.02, Duplicate: 0.05, Slow: 0.05, Panic: 0.002, Skew: 60_000})},
	{"moves", 6, "Moves Moved Late Refused Batches Expired SharedLocks Workspaces",
		cluster(Faults{Move: 0.2, Lag: 0.2, Duplicate: 0.02, Slow: 0.02})},
	{"pauses", 6,
		"Pauses Downs Ups Fenced Late Stalls Skewed Confirms Unknown Failed Batches Expired SharedLocks Workspaces",
		cluster(Faults{Pause: 0.1, Lag: 0.2, Stall: 0.01, Skew: 5000})},
	{"cuts", 6, "Cuts OneWay Downs Ups Fenced Late Dropped Skewed Confirms VoteRequests Unknown Failed Batches " +
		"Expired SharedLocks Workspaces",
		cluster(Faults{Cut: 0.05, Lag: 0.2, Drop: 0.01, Slow: 0.02, Skew: 50})},
	{"crashes", 6, "Crashes Restarts Downs Late Confirms Unknown Failed Batches Expired SharedLocks Workspaces",
		cluster(Faults{Crash: 0.03, Lag: 0.2, Slow: 0.02, RewindClock: true})},
	{"losses", 6, "Crashes Restarts Moves Moved Confirms Unknown Failed Batches Expired SharedLocks Workspaces",
		cluster(Faults{Crash: 0.03, Move: 0.3, Lag: 0.2, Slow: 0.02})},
	{"disks", 6, "Crashes Restarts Recovered Discarded Moved VoteRequests Unknown Batches Workspaces",
		withOptions(cluster(Faults{Crash: 0.05, Move: 0.05, Lag: 0.2, Slow: 0.02}), func(o *Options) {
			o.Disks = true
		})},
	{"all disks", 6,
		"Crashes Restarts Recovered Discarded Moved VoteRequests Unknown Batches Workspaces Pauses Cuts Panics",
		withOptions(cluster(allFaults), func(o *Options) { o.Disks = true })},
	{"replicated", 6, "Crashes Restarts Failovers Recovered Discarded Moved VoteRequests Unknown Batches Workspaces",
		withOptions(cluster(Faults{Crash: 0.05, Move: 0.05, Lag: 0.2, Slow: 0.02}), func(o *Options) {
			o.Replicated = true
		})},
	{"all replicated", 6, "Crashes Restarts Failovers Recovered Discarded Moved VoteRequests Unknown Batches " +
		"Workspaces Pauses Cuts Panics",
		withOptions(cluster(allFaults), func(o *Options) { o.Replicated = true })},
	{"restarts", 6, "SwitchedOver SwitchedBack Restarts Failovers Blocked Batches Workspaces",
		withOptions(cluster(Faults{GracefulRestart: 0.3, Lag: 0.2, Slow: 0.02}), func(o *Options) {
			o.Replicated, o.ThinkTime = true, 800
		})},
	{"all restarts", 6, "SwitchedOver Restarts Failovers Recovered Moved Batches Pauses Cuts Panics",
		withOptions(cluster(allFaults), func(o *Options) { o.Replicated, o.Faults.GracefulRestart = true, 0.3 })},
	{"expiry", 6, "Slowed Panics Batches Expired SharedLocks Workspaces ExpiryUpgrades", func(seed uint64) Options {
		o := cluster(Faults{Slow: 0.1, Panic: 0.002, Skew: 200})(seed)
		o.ExpiringKeys, o.ThinkTime = true, 20
		return o
	}},
	{"slices", 6, "Crashes Restarts Moves Moved Duplicated Slowed Batches", withOptions(cluster(
		Faults{Duplicate: 0.02, Slow: 0.02, Panic: 0.002, Crash: 0.02, Move: 0.1, Lag: 0.2}), func(o *Options) {
		o.Chunked = true
	})},
	{"sliced replicated", 6, "Crashes Restarts Failovers Moved Batches",
		withOptions(cluster(Faults{Crash: 0.05, Move: 0.05, Lag: 0.2, Slow: 0.02}), func(o *Options) {
			o.Replicated, o.Chunked = true, true
		})},
	{"catalog", 6, "Crashes Failovers Elections FullSyncs Compared Added Removed Recovered Discarded Moved Batches",
		withOptions(cluster(Faults{Crash: 0.1, Move: 0.05, Lag: 0.2, Slow: 0.02}), func(o *Options) {
			o.RealCatalog, o.Replicated, o.ThinkTime = true, true, 600
		})},
	{"all catalog", 6,
		"Crashes Failovers Elections FullSyncs Compared Added Removed Moved Batches Pauses Cuts Panics Downs Ups",
		withOptions(cluster(allFaults), func(o *Options) {
			o.RealCatalog, o.Replicated, o.ThinkTime = true, true, 600
		})},
	{"catalog disks", 6, "Crashes Restarts Elections Recovered Discarded Moved Batches Pauses Cuts Panics Downs Ups",
		withOptions(cluster(allFaults), func(o *Options) { o.RealCatalog, o.Disks = true, true })},
	{"blackouts", 6, "Blackouts Truncations Discarded Recovered Crashes Moved Batches Cuts", withOptions(cluster(
		Faults{MachineFaults: MachineFaults{ClusterPowerLoss: 0.1}, Crash: 0.005, Move: 0.02, Cut: 0.005, Lag: 0.05,
			Slow:      0.02,
			Duplicate: 0.02, Skew: 2000},
	), func(o *Options) { o.RealCatalog, o.Disks, o.ThinkTime, o.Calls = true, true, 40, 60 })},
	{"all", 6, "Dropped Duplicated Slowed Panics Stalls Late Cuts OneWay Pauses Crashes Restarts Moves Moved Skewed ",
		cluster(Faults{
			Drop: 0.02, Duplicate: 0.05, Slow: 0.05, Panic: 0.002, Stall: 0.01, Lag: 0.2, Cut: 0.02, Pause: 0.01,
			Crash: 0.01, Move: 0.05, Skew: 2000,
		})},
}, checkpointScenarios, memberScenarios, partitionScenarios)

// withOptions wraps a world generator, applying change to the options that it generates.
func withOptions(generate func(seed uint64) Options, change func(o *Options)) func(seed uint64) Options {
	return func(seed uint64) Options {
		o := generate(seed)
		change(&o)
		return o
	}
}

func cluster(f Faults) func(seed uint64) Options {
	return func(seed uint64) Options {
		return Options{Nodes: 2 + int(seed%3), Clients: 3 + int(seed%4), Calls: 25, ThinkTime: 200, Faults: f}
	}
}

func (sc *scenario) options(t testing.TB, seed uint64) Options {
	t.Helper()
	o := sc.generate(seed)
	o.Setup, o.Seed = newSetup(t, sc.shards), seed
	return o
}

var setups = map[int]*Setup{}

func newSetup(t testing.TB, shards int) *Setup {
	t.Helper()
	if setups[shards] == nil {
		s, err := NewSetup(shards)
		if err != nil {
			t.Fatal(err)
		}
		setups[shards] = s
	}
	return setups[shards]
}

func run(t *testing.T, o Options) Stats {
	t.Helper()
	w := NewWorld(o)
	if errs := w.Run(); len(errs) > 0 {
		for _, e := range errs {
			t.Errorf("seed %d: %s", o.Seed, e)
		}
		if *traceFailures {
			o.Trace = func(line string) { t.Log(line) }
			NewWorld(o).Run()
		}
	}
	return w.Stats
}

func TestSeeds(t *testing.T) {
	slowtest.Skip(t)
	for _, sc := range scenarios {
		t.Run(sc.name, func(t *testing.T) {
			var total Stats
			for i := range sc.seedCount() {
				total.add(run(t, sc.options(t, sc.firstSeed()+uint64(i))))
				if t.Failed() && !*keepGoing {
					return
				}
			}
			sc.checkCoverage(t, &total)
			t.Logf("%+v", total)
		})
	}
}

// minCoverageSeeds is the number of seeds below which coverage is not checked.
const minCoverageSeeds = 100

// checkCoverage verifies that the scenario's worlds exercised the situations that they were designed for.
func (sc *scenario) checkCoverage(t *testing.T, total *Stats) {
	t.Helper()
	for _, name := range strings.Fields(sc.covers) {
		switch count := reflect.ValueOf(*total).FieldByName(name); {
		case !count.IsValid():
			t.Errorf("Stats has no field %s", name)
		case *seeds >= minCoverageSeeds && count.Int() == 0:
			t.Errorf("%s did not occur in %d worlds", name, sc.seedCount())
		}
	}
}

// TestKnownSeeds runs the seeds that have found bugs.
func TestKnownSeeds(t *testing.T) {
	text, err := os.ReadFile("testdata/seeds.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.Split(string(text), "\n") {
		args := strings.Fields(line)
		if len(args) < 2 || args[0] == "#" {
			continue
		}
		seed, err := strconv.ParseUint(args[1], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		name := strings.ReplaceAll(args[0], "_", " ")
		i := slices.IndexFunc(scenarios, func(sc scenario) bool { return sc.name == name })
		if i < 0 {
			t.Fatalf("unknown kind of world %q", name)
		}
		run(t, scenarios[i].options(t, seed))
	}
}

// faultPoints lists the faults that can be injected at a single message.
var faultPoints = []struct {
	name  string
	cut   func(o *Options, at int)
	count func(s *Stats) int
}{
	{"coordinator", func(o *Options, at int) { o.CrashAt = at }, func(s *Stats) int { return s.Panics }},
	{"node", func(o *Options, at int) { o.CrashAt, o.CrashNode, o.DownFor = at, true, 1000 }, func(s *Stats) int {
		return s.Crashes
	}},
	{"node permanently", func(o *Options, at int) {
		o.CrashAt, o.CrashNode, o.DownFor = at, true, forever
	}, func(s *Stats) int { return s.Crashes }},
	{"node with a disk", func(o *Options, at int) {
		o.CrashAt, o.CrashNode, o.DownFor, o.Disks = at, true, 1000, true
	}, func(s *Stats) int { return s.Crashes }},
	{"node with a disk permanently", func(o *Options, at int) {
		o.CrashAt, o.CrashNode, o.DownFor, o.Disks, o.ReplyTimeout = at, true, forever, true, 15_000
	}, func(s *Stats) int { return s.Crashes }},
	{"node with a replica", func(o *Options, at int) {
		o.CrashAt, o.CrashNode, o.DownFor, o.Replicated = at, true, 1000, true
	}, func(s *Stats) int { return s.Crashes }},
	{"node with a replica permanently", func(o *Options, at int) {
		o.CrashAt, o.CrashNode, o.DownFor, o.Replicated, o.ReplyTimeout = at, true, forever, true, 15_000
	}, func(s *Stats) int { return s.Crashes }},
	{"all nodes", func(o *Options, at int) {
		o.CrashAt, o.CrashNode, o.CrashAll, o.DownFor, o.Disks = at, true, true, 1000, true
	}, func(s *Stats) int { return s.Crashes }},
	{"link", func(o *Options, at int) { o.CutAt = at }, func(s *Stats) int { return s.Cuts }},
}

// TestEveryFaultPoint injects one fault at each message in turn: it crashes the coordinator or its node, or cuts the
// link that carries the message. Every run must finish correctly within the time limit.
func TestEveryFaultPoint(t *testing.T) {
	slowtest.Skip(t)
	for _, point := range faultPoints {
		t.Run(point.name, func(t *testing.T) {
			for seed := range *worlds {
				o := Options{
					Setup: newSetup(t, 4), Nodes: 3, Clients: 3, Calls: 5, ThinkTime: 20, ReplyTimeout: 5000,
					Seed: *first + uint64(seed),
				}
				for at := 1; !t.Failed(); at++ {
					point.cut(&o, at)
					stats := run(t, o)
					if t.Failed() {
						t.Errorf("at fault point %d", at)
					}
					if point.count(&stats) == 0 {
						if at < 25 { // The minimum is low because batched calls send fewer messages.
							t.Errorf("only %d fault points, want at least 25", at)
						}
						break
					}
				}
			}
		})
	}
}

// Worlds must not leak goroutines. Thousands of worlds run in one process, and a leaked goroutine would keep its
// world's memory alive.
func TestWorldsLeakNoGoroutines(t *testing.T) {
	slowtest.Skip(t)
	before := runtime.NumGoroutine()
	for _, sc := range scenarios {
		for seed := range uint64(3) {
			run(t, sc.options(t, seed))
		}
	}
	for end := time.Now().Add(time.Minute); runtime.NumGoroutine() > before; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			_ = pprof.Lookup("goroutine").WriteTo(t.Output(), 1)
			t.FailNow()
		}
	}
}

// The same seed produces the same run.
func TestRunsAreDeterministic(t *testing.T) {
	slowtest.Skip(t)
	for _, sc := range scenarios {
		for seed := uint64(1); seed <= 4; seed++ {
			a, b := NewWorld(sc.options(t, seed)), NewWorld(sc.options(t, seed))
			a.Run()
			b.Run()
			if a.Stats != b.Stats {
				t.Errorf("%s, seed %d: %+v, then %+v", sc.name, seed, a.Stats, b.Stats)
			}
		}
	}
}
