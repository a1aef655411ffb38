package robustness

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

// earlierBinary is the release from which TestUpgrade upgrades. If it is empty, the test starts with the current code.
var earlierBinary = os.Getenv("TROUPE_UPGRADE_FROM")

// TestUpgrade checks the promises of docs/versions.md. The later version is the current code with simulated additions.
func TestUpgrade(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	archive := t.TempDir()
	c := newCluster(t, 3, "--replication-factor", "2", "--shards", "6", "--backup-url", archive)
	for _, n := range c.nodes {
		n.dir = t.TempDir()
		n.setVersion(false)
	}
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	first := c.nodes[0]
	runLines(t, first.addr(), "CONFIG SET backup-interval 200ms slowlog-max-len 77")
	runLines(t, first.addr(), "ACL SETUSER reader on nopass ~* +get")
	mustDoAt(t, first.addr(), "FUNCTION", "LOAD", library)
	seed := rand.Uint64()
	t.Log("seed", seed)
	// Commands that the earlier version lacks fail, and are ignored.
	values := generator{rand.New(rand.NewPCG(seed, 0)), featuresWhere(func(feature) bool { return true })}.values()
	if _, err := pipeline(dial(t, first.addr()), values...); err != nil {
		t.Fatal(err)
	}
	// The workloads add keys and a library, and replace the contents of other databases.
	inFirstDatabase := func(entry string) bool { return strings.HasSuffix(entry, " in database 0") }
	want := readKeys(t, first.addr(), serialized, inFirstDatabase)
	delete(want, librariesKey)
	check := func(label string, n *node) {
		t.Helper()
		got := readKeys(t, n.addr(), serialized, func(entry string) bool { return want[entry] != "" })
		delete(got, librariesKey)
		expectEntries(t, label, got, want)
		expectReply(t, n.addr(), "1", "FCALL", "one", "0")
	}

	c.awaitPoint(archive)
	restored := newCluster(t, 1)
	restored.nodes[0].setVersion(true)
	restored.start(restored.nodes...)
	mustRun(t, restored.nodes[0].cliCommand("restore", archive, "--yes"))
	check("restored from the earlier version's archive", restored.nodes[0])

	workloads := c.startWorkloads(seed)
	for _, step := range []struct {
		node         int
		later, crash bool
	}{
		{0, true, false},
		{1, true, true},   // A later version recovers the directory of a process that crashed.
		{1, false, false}, // A node can be downgraded as long as another has not been upgraded.
		{1, true, false},
		{2, true, false},
	} {
		// The tool of the node that is about to stop may be older or newer than the node that it asks.
		n, other := c.nodes[step.node], c.nodes[(step.node+1)%len(c.nodes)]
		wait := other.cliCommand("cluster", "status", "--wait")
		wait.Path = n.cmd.Path
		mustRun(t, wait)
		if step.crash {
			n.kill()
		} else {
			n.terminate()
		}
		n.checkLog()
		n.setVersion(step.later)
		c.start(n)
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)
	}
	workloads.check()
	for _, n := range c.nodes {
		check("after the upgrade", n)
		expectReply(t, n.addr(), "77", "CONFIG", "GET", "slowlog-max-len")
		expectReply(t, n.addr(), "reader", "ACL", "USERS")
		if got := n.mustDo("NEXTNODES"); got != "3" {
			t.Errorf("a command of the later version reached %s nodes", got)
		}
	}

	c.awaitPoint(archive)
	mustRun(t, restored.nodes[0].cliCommand("restore", archive, "--replace", "--yes"))
	check("restored from an archive that both versions wrote", restored.nodes[0])
}

// setVersion chooses the version that the node runs from its next start on.
func (n *node) setVersion(later bool) {
	n.nextVersion, n.wrap = later, nil
	if !later && earlierBinary != "" {
		n.wrap = func(cmd *exec.Cmd) { cmd.Path = earlierBinary }
	}
}

func mustRun(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(cmd.Args, " "), err, out)
	}
}
