package robustness

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/slowtest"
)

var soakDuration = flag.Duration("soak", time.Hour, "duration of TestSoak's load; a much shorter one may not level off")

// A soak is a cluster that runs under a steady load for a long time. No fault affects n1. The node n2 hangs and is
// partitioned, after which it rejoins within the same process. Only n3 gets new processes, which would hide a leak.
type soak struct {
	*cluster
	links   network
	archive string
	output  string // a directory that outlasts the test, for the chart, the logs and the profiles
	began   time.Time
	events  []report.TimelineEvent
}

// soakFaults is the schedule of each half of the test. The halves are equal so that their use of resources can be
// compared. A fault has been repaired when its function returns.
var soakFaults = []struct {
	name   string
	inject func(s *soak)
}{
	{"n3 crashes", func(s *soak) { s.crash(s.nodes[2], soakOutage) }},
	{"n2 is partitioned", func(s *soak) { s.partition(s.nodes[1]) }},
	{"n3 is down for long", func(s *soak) { s.crash(s.nodes[2], soakLongOutage) }},
	{"dense placement", (*soak).gatherAndSpread},
	{"n2 hangs", func(s *soak) { s.pause(s.nodes[1]) }},
	{"n3 loses its data", func(s *soak) { s.loseData(s.nodes[2]) }},
	{"n3 is partitioned", func(s *soak) { s.partition(s.nodes[2]) }},
	{"n3 restarts", func(s *soak) { s.restartGracefully(s.nodes[2]) }},
	{"n3 hangs", func(s *soak) { s.pause(s.nodes[2]) }},
}

const (
	soakOutage     = 10 * time.Second
	soakLongOutage = 75 * time.Second // exceeds replace-after, so the other nodes replace all of the node's copies
)

// TestSoak runs a job queue, a cache, searches and short-lived connections on three nodes with disks and backups, and
// injects a fault every few minutes. The clients check their replies, and the final state is checked in the cluster and
// in a restored backup. The use of memory, goroutines, open files and disk space must level off.
func TestSoak(t *testing.T) {
	slowtest.Nightly(t)
	s := startSoak(t)
	load := startSoakLoad(s.cluster, testSeed(t))
	monitor := startSoakMonitor(s, load)

	s.injectFaults()
	halfway := time.Since(s.began)
	monitor.saveProfiles("halfway")
	s.injectFaults()
	monitor.saveProfiles("end")
	monitor.stop()
	for i := range s.longRunning() {
		monitor.checkGrowth(i, halfway, time.Since(s.began))
	}

	load.finish()
	for _, n := range s.nodes {
		load.checkFinalState(n)
	}
	if losses := s.nodes[0].mustStatus().Losses; len(losses) > 0 {
		t.Errorf("the cluster reports losses: %+v", losses)
	}
	load.checkFinalState(s.restoreBackup())
}

func startSoak(t *testing.T) *soak {
	output, err := os.MkdirTemp("", "troupe-soak-")
	if err != nil {
		t.Fatal(err)
	}
	t.Log("the chart, the logs and the profiles are in", output)
	s := &soak{archive: t.TempDir(), output: output}
	s.cluster = newCluster(t, 3, "--insecure", "--io-threads", "4", "--backup-url", s.archive)
	s.autoSplit = true
	s.links = newProxyNetwork(t, s.cluster)
	for _, n := range s.nodes {
		n.dir = t.TempDir()
	}
	s.start(s.nodes...)
	for _, n := range s.nodes {
		t.Cleanup(func() { s.saveLog(n) })
	}
	s.awaitRecovered()
	s.nodes[0].mustDo("CONFIG", "SET", "backup-retention", "1h")
	s.began = time.Now()
	return s
}

// longRunning returns the nodes whose processes run throughout the test.
func (s *soak) longRunning() []*node { return s.nodes[:2] }

// injectFaults runs soakFaults once. That takes half of the test's duration, or longer if the recoveries need it.
func (s *soak) injectFaults() {
	interval := *soakDuration / time.Duration(2*len(soakFaults))
	for _, fault := range soakFaults {
		next := time.After(interval)
		time.Sleep(interval / 10)
		injected := time.Now()
		s.events = append(s.events, report.TimelineEvent{At: injected.Sub(s.began), Name: fault.name})
		fault.inject(s)
		s.awaitRecovered()
		s.t.Logf("%s: %s; the cluster had recovered %v later",
			injected.Format(time.TimeOnly), fault.name, time.Since(injected).Round(time.Second))
		if s.t.Failed() {
			s.t.FailNow()
		}
		<-next
	}
}

func (s *soak) awaitRecovered() {
	for _, n := range s.nodes {
		s.awaitRejoined(n)
	}
	s.awaitPoint(s.archive)
}

func (s *soak) crash(n *node, outage time.Duration) {
	n.kill()
	time.Sleep(outage)
	s.startAgain(n)
}

func (s *soak) loseData(n *node) {
	n.kill()
	if err := os.RemoveAll(n.dir); err != nil {
		s.t.Fatal(err)
	}
	time.Sleep(soakOutage)
	s.startAgain(n)
}

func (s *soak) restartGracefully(n *node) {
	n.terminate()
	s.startAgain(n)
}

func (s *soak) startAgain(n *node) {
	s.saveLog(n)
	n.checkLog()
	s.start(n)
}

func (s *soak) pause(n *node) {
	n.signal(syscall.SIGSTOP)
	time.Sleep(soakOutage)
	n.signal(syscall.SIGCONT)
}

func (s *soak) partition(n *node) {
	mode := partitionMode{dropOutgoing: true, dropIncoming: true}
	others := slices.DeleteFunc(slices.Clone(s.nodes), func(other *node) bool { return other == n })
	mode.apply(s.links.cut, n, others)
	time.Sleep(soakOutage)
	mode.apply(s.links.heal, n, others)
}

func (s *soak) gatherAndSpread() {
	s.gather()
	time.Sleep(soakOutage)
	s.nodes[0].mustDo("CONFIG", "SET", "placement", "sparse")
}

// restoreBackup verifies the archive, restores its newest point into a new cluster, and returns that cluster's node.
func (s *soak) restoreBackup() *node {
	s.awaitPoint(s.archive)
	into := startCluster(s.t, 1).nodes[0]
	for _, cmd := range []*exec.Cmd{
		exec.Command(into.cmd.Path, "backup", "verify", s.archive),
		into.cliCommand("restore", "--replace", "--yes", s.archive),
	} {
		if out, err := cmd.CombinedOutput(); err != nil {
			s.t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
		}
	}
	return into
}

func (s *soak) saveLog(n *node) {
	s.save(fmt.Sprintf("%s-%d.log", n.name, n.cmd.Process.Pid), []byte(n.stderr.String()))
}

func (s *soak) save(name string, content []byte) {
	if err := os.WriteFile(filepath.Join(s.output, name), content, 0o644); err != nil {
		s.t.Error(err)
	}
}
