package sim_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/bench/reaper"
	"github.com/troupedb/troupe/bench/sim"
	"github.com/troupedb/troupe/bench/slowtest"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed of each scenario and load")
	seeds     = flag.Uint64("seeds", 1, "the number of seeds of each scenario and load")
	splits    = flag.Bool("splits", false, "split shards in every run, instead of only in those with even seeds")
	keep      = flag.Bool("keep", false, "keep the files of runs that pass")
	outputDir = flag.String("out", os.TempDir(), "the `directory` in which each run gets a directory for its files")
	hangAfter = flag.Duration("hang-after", 3*time.Minute, "the real time after which a run's goroutines are dumped")

	child = flag.String("child", "", "internal: run one seed of the scenario or load with this `name` in this process")
)

// outputFile receives the output of a run's process, which includes the goroutines after a panic or a hang.
const outputFile = "output.txt"

// resultPrefix starts the line in which the process of a load prints its measurement.
const resultPrefix = "result: "

// maxReport limits how much of outputFile a failure prints.
const maxReport = 3000

// everyday lists the scenarios of a plain `go test`, which cover each kind of fault. The nightly tier runs them all.
var everyday = []string{
	// Crashes, stalls and partitions
	"crashes", "coordinator-crashes", "two-failures", "stalls", "partitions", "lost-quorum", "replication-factor-3",
	// Transactions, pipelines, reads and expiry
	"in-doubt", "pipelines", "replica-reads", "expiry-with-clock-skew",
	// Hot keys and blocked clients
	"hot-calls-crashes", "waits-in-failover", "dense-restarts",
	// Planned changes
	"restart-misses-writes", "restart-loads-slowly", "restart-all",
	"moves", "safe-shutdown", "splits-and-crashes",
	// Disks and power failures
	"disks", "full-disks", "unsynced-blackouts",
	// Slow disks and nodes
	"hung-disk", "starved-node",
	// Backups
	"backups-crashes", "standby-crashes",
}

// beforeMerge lists the further scenarios that every change must pass.
var beforeMerge = []string{
	// Crashes, stalls and partitions
	"staggered-crashes", "dead-candidate", "failovers-in-turn", "read-across-stall", "one-way-node", "failed-link",
	"witness", "factor-1-in-memory", "lost-shards", "zone-outage", "any-two-failures", "failures-while-linking",
	"failover-spreads", "parallel-repair", "spread-crashes", "blocked-port",
	// Transactions, pipelines, reads and expiry
	"lost-homes", "late-decisions", "late-writes", "strict-pipelines", "replaced-functions", "repeated-changes",
	"crashed-lock-holder", "series-crashes", "search-crashes",
	// Hot keys and blocked clients
	"hot-calls-resets", "hot-calls-moves", "hot-queues-partitions", "hot-queues-resets", "late-calls", "late-pops",
	"waits-on-hung-node", "waits-in-moves", "waits-of-departed-clients", "grouped-resets", "gather-backups",
	"gather-by-policy",
	// Planned changes
	"restart-misses-writes", "restart-loads-slowly", "restart-all",
	"small-node", "drained-nodes-stop", "restart-in-place", "replaced-replicas", "staggered-shutdowns",
	"crashes-during-switchovers", "replaced-primaries", "key-pattern-changes", "splits", "splits-in-doubt",
	"splits-and-blackouts", "distant-move", "join-during-export",
	// Disks and power failures
	"bad-disk", "unsynced-crashes", "partial-power-loss", "power-loss-after-failovers", "power-loss-during-checkpoints",
	"restarts-during-checkpoints", "checkpoints-during-arrivals", "disk-lost-in-blackout", "old-directory",
	"damage-and-power-loss", "record-short-journal-after-stop",
	// Slow disks and nodes
	"slow-syncs", "hung-disks",
	// Full nodes
	"full-crashes", "full-cache-join", "dense-full-cache-restarts", "full-partial-repair", "full-writes-during-drain",
	// Backups
	"backups-late-holds", "backups-flushes", "backups-splits-on-disk", "backups-blackouts", "owners-restarts",
}

// everydayLoads lists the loads of a plain `go test`, which cover each placement. The others run before a merge.
var everydayLoads = []string{
	"incr", "tagged-multi", "tagged-jobs", "ordered-multi-3-nodes", "dense-sidekiq", "auto-bulk-producer",
	"spread-script-computed", "spread-watch",
}

func TestListedLoadsExist(t *testing.T) {
	for _, name := range everydayLoads {
		if !slices.ContainsFunc(sim.Loads, func(l *sim.Load) bool { return l.Name == name }) {
			t.Errorf("there is no load %q", name)
		}
	}
}

func TestListedScenariosExist(t *testing.T) {
	for _, name := range slices.Concat(everyday, beforeMerge) {
		if !slices.ContainsFunc(sim.Scenarios, func(s *sim.Scenario) bool { return s.Name == name }) {
			t.Errorf("there is no scenario %q", name)
		}
	}
}

func TestScenarios(t *testing.T) {
	slowtest.Skip(t)
	reaper.Start()
	for _, s := range sim.Scenarios {
		t.Run(s.Name, func(t *testing.T) {
			switch {
			case slices.Contains(everyday, s.Name):
				slowtest.Everyday(t)
			case slices.Contains(beforeMerge, s.Name):
				slowtest.BeforeMerge(t)
			default:
				slowtest.Nightly(t)
			}
			runSeeds(t, s.Name)
		})
	}
}

func TestLoads(t *testing.T) {
	slowtest.Skip(t)
	reaper.Start()
	for _, l := range sim.Loads {
		t.Run(l.Name, func(t *testing.T) {
			if slices.Contains(everydayLoads, l.Name) {
				slowtest.Everyday(t)
			} else {
				slowtest.BeforeMerge(t)
			}
			runSeeds(t, l.Name)
		})
	}
}

// runSeeds runs a scenario or a load with each seed, in parallel.
func runSeeds(t *testing.T, name string) {
	t.Helper()
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			runSeed(t, name, seed)
		})
	}
}

// runSeed runs one seed in a process of its own. A panic or a hang then fails only that run, and no run depends on the
// global state that an earlier one left in a library.
func runSeed(t *testing.T, name string, seed uint64) {
	t.Helper()
	dir, err := os.MkdirTemp(*outputDir, fmt.Sprintf("troupe-sim-%s-%d-", name, seed))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), *hangAfter)
	defer cancel()
	test, _, _ := strings.Cut(t.Name(), "/")
	output, runErr := childCommand(ctx, test, name, seed, dir).CombinedOutput()
	for line := range strings.Lines(string(output)) {
		if result, ok := strings.CutPrefix(line, resultPrefix); ok {
			t.Logf("%s: %s", name, result)
		}
	}
	if runErr == nil && !*keep {
		_ = os.RemoveAll(dir)
		return
	}
	if err := os.WriteFile(filepath.Join(dir, outputFile), output, 0o600); err != nil {
		t.Error(err)
	}
	if runErr != nil {
		t.Errorf("%v\n%s\nTo run this seed again:\n\tgo test ./bench/sim -run '%s/^%s$' -seed %d -seeds 1 "+
			"-splits=%t -count 10", runErr, output[:min(len(output), maxReport)], test, name, seed, *splits)
	}
	t.Log("The history, the faults and the logs are in ", dir)
}

// childCommand returns the command that runs the child of a test. When ctx is done, the process dumps its goroutines
// and exits.
func childCommand(ctx context.Context, test, name string, seed uint64, dir string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run", strings.Replace(test, "Test", "TestChildOf", 1),
		"-child", name, "-seed", fmt.Sprint(seed), "-out", dir, fmt.Sprint("-splits=", *splits))
	if coverDir := flag.Lookup("test.gocoverdir").Value.String(); coverDir != "" {
		cmd.Args = append(cmd.Args, "-test.gocoverdir", coverDir)
	}
	// A run is cheaper and varies less on one thread, and with fewer garbage collections.
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400", "GOTRACEBACK=all")
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) }
	return cmd
}

func TestChildOfScenarios(t *testing.T) {
	i := slices.IndexFunc(sim.Scenarios, func(s *sim.Scenario) bool { return s.Name == *child })
	if i < 0 {
		t.Skip("runs only as a child of TestScenarios")
	}
	runInBubble(t, func() error {
		return sim.Run(sim.Options{
			Scenario: sim.Scenarios[i], Seed: *firstSeed, RunNode: runNode, Dir: *outputDir,
			Splits: *splits || *firstSeed%2 == 0,
		})
	})
}

func TestChildOfLoads(t *testing.T) {
	i := slices.IndexFunc(sim.Loads, func(l *sim.Load) bool { return l.Name == *child })
	if i < 0 {
		t.Skip("runs only as a child of TestLoads")
	}
	run := func() error {
		result, err := sim.Loads[i].Run(*firstSeed, runNode, *outputDir)
		fmt.Println(resultPrefix + result.String())
		return err
	}
	if !sim.Loads[i].RealTime {
		runInBubble(t, run)
		return
	}
	runtime.GOMAXPROCS(4)
	if err := run(); err != nil {
		t.Error(err)
	}
}

// runInBubble runs a simulation in virtual time.
func runInBubble(t *testing.T, run func() error) {
	t.Helper()
	finished := false
	defer func() {
		if finished {
			_ = recover() // The bubble reports the coroutines that checkGoroutines allows as a deadlock.
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		if err := run(); err != nil {
			t.Error(err)
		} else {
			checkGoroutines(t)
		}
		finished = true
	})
}

// checkGoroutines fails the test if the stopped nodes have left goroutines behind. It allows suspended coroutines,
// because a node that stops does not unwind the programs of its unfinished transactions.
func checkGoroutines(t *testing.T) {
	t.Helper()
	time.Sleep(10 * time.Minute) // longer than any timeout
	var stacks strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&stacks, 2); err != nil {
		t.Error(err)
	}
	for stack := range strings.SplitSeq(stacks.String(), "\n\n") {
		state, _, _ := strings.Cut(stack, "\n")
		if strings.Contains(state, "(durable)") && !strings.Contains(state, "coroutine") &&
			!strings.Contains(stack, "testing/synctest.") {
			t.Errorf("a goroutine outlived its node:\n%s", stack)
		}
	}
}
