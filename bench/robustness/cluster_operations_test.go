package robustness

import (
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/node/control"
)

// expectCLI runs a subcommand of `troupe cluster` against the node, and checks its exit code and its output.
func (n *node) expectCLI(args string, wantCode int, want string) {
	t := n.c.t
	t.Helper()
	bin, err := target.Build()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(bin, append(strings.Fields("cluster "+args), "--port", strconv.Itoa(n.port))...)
	out, _ := cmd.CombinedOutput()
	if code := cmd.ProcessState.ExitCode(); code != wantCode || !strings.Contains(string(out), want) {
		t.Fatalf("troupe cluster %s: got exit code %d, want %d and %q:\n%s", args, code, wantCode, want, out)
	}
}

// A shrink changes nothing if the data would not fit on the remaining nodes, and succeeds once it does.
func TestShrinkChecksMemory(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	c := startCluster(t, 3, "--maxmemory", "8mb", "--shards", "6")
	first := c.nodes[0]
	pipeline := first.client(1).Pipeline()
	for i := range 900 {
		pipeline.Set(t.Context(), strconv.Itoa(i), strings.Repeat("v", 10_000), 0)
	}
	if _, err := pipeline.Exec(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.awaitInSync(c.nodes...)
	eventually(t, "the shards to publish their sizes", func() bool { // They do so once per tick.
		var keys int64
		for _, n := range first.mustStatus().Nodes {
			keys += n.Keys
		}
		return keys == 900
	})
	first.expectCLI("shrink 2 --yes", 1, "nothing was drained")
	if state := memberOf(first.mustStatus(), "n3").State; state != "up" {
		t.Fatalf("n3 is %s after a shrink that was refused", state)
	}
	first.mustDo("CONFIG", "SET", "maxmemory", "32mb")
	eventually(t, "the nodes to report their new capacity", func() bool {
		st := first.mustStatus()
		return memberOf(st, "n1").Capacity == 32<<20 && memberOf(st, "n2").Capacity == 32<<20
	})
	first.expectCLI("shrink 2 --yes", 0, "n3 is empty and can be stopped")
}

func (n *node) awaitSafeToStop() {
	n.c.t.Helper()
	n.expectCLI("status --wait --wait-timeout "+clusterTimeout.String(), 0, "Any one node can be stopped")
}

// probe returns the status code of a path on the node's console port.
func (n *node) probe(path string) int {
	n.c.t.Helper()
	response, err := http.Get(fmt.Sprintf("http://%s:%d%s", n.host, n.consolePort, path))
	if err != nil {
		n.c.t.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode
}

// Once `status --wait` has succeeded after a restart, the next node can be killed at once. While a node is missing, the
// command and its probe fail, but the other nodes stay ready.
func TestWaitUntilSafeToStop(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const keys = 1000
	c := startPersistentReplicated(t, 3, keys)
	first, second, third := c.nodes[0], c.nodes[1], c.nodes[2]
	third.terminate()
	first.expectCLI("status --wait --wait-timeout 0", 3, "Do not stop any node")
	if got := first.probe("/safe-to-stop"); got != http.StatusServiceUnavailable {
		t.Errorf("/safe-to-stop returned %d while a node was stopped", got)
	}
	eventually(t, "n1 to be ready without n3", func() bool { return first.probe("/ready") == http.StatusOK })
	third.start()
	third.awaitSafeToStop()
	eventually(t, "the probe to succeed", func() bool { return third.probe("/safe-to-stop") == http.StatusOK })
	first.kill()
	second.expectCLI("status --wait --wait-timeout 0", 3, "Do not stop any node")
	c.await("all keys to be served without n1", func() string {
		if got, err := second.client(1).DBSize(t.Context()).Result(); err != nil || got != keys {
			return fmt.Sprintf("%d of %d keys (%v)", got, keys, err)
		}
		return ""
	})
}

// `troupe cluster stop` leaves every shard where it is, even if one node starts long after the others.
func TestStopCluster(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const keys = 1000
	c := startPersistentReplicated(t, 3, keys)
	first, late := c.nodes[0], c.nodes[2]
	first.awaitSafeToStop()
	before := first.mustStatus()
	first.expectCLI("stop --yes", 0, "3 nodes will exit")
	for _, n := range c.nodes {
		if code := n.exitCode(t); code != 0 || strings.Contains(n.stdout.String(), "Handed off") {
			t.Errorf("%s exited with %d:\n%s", n.name, code, n.stdout.String())
		}
	}

	c.start(c.nodes[:2]...)
	eventually(t, "n3 to be marked down", func() bool { return memberOf(first.mustStatus(), "n3").State == "down" })
	c.start(late)
	late.awaitSafeToStop()
	after := first.mustStatus()
	if len(after.Failovers) > len(before.Failovers) || len(after.Losses) > 0 {
		t.Errorf("failovers %+v, losses %+v", after.Failovers, after.Losses)
	}
	for i, shard := range after.Shards {
		if was := before.Shards[i]; shard.Primary != was.Primary || shard.Epoch != was.Epoch+1 {
			t.Errorf("the shard %+v has become %+v", was, shard)
		}
	}
	if got, err := late.client(1).DBSize(t.Context()).Result(); err != nil || got != keys {
		t.Errorf("%d of %d keys remain (%v)", got, keys, err)
	}
	late.terminate()
	if !strings.Contains(late.stdout.String(), "Handed off") {
		t.Errorf("after the restart, a node stops without a handoff:\n%s", late.stdout.String())
	}
}

// A node that hangs during the stop is named and is not failed over, and the others stop regardless. It is the replica
// of the node that replies, whose log therefore no longer commits.
func TestStopClusterWithHungNode(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startPersistentReplicated(t, 3, 1000, "--failover-timeout", "0")
	c.nodes[0].awaitSafeToStop()
	st := c.nodes[0].mustStatus()
	named := func(name string) *node {
		return c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == name })]
	}
	leader := named(st.Node(st.Leader).Name)
	hung := named(st.Node(st.Node(st.Leader).InSync[0]).Name)
	own := slices.IndexFunc(st.Shards, func(s control.ShardStatus) bool { return s.Primary == st.Leader })
	key, writer := keyInShard("key", own, len(st.Shards)), connect(t, leader)
	hung.signal(syscall.SIGSTOP)
	if err := writer.Send([]byte("SET"), []byte(key), []byte("v")); err != nil {
		t.Fatal(err)
	}
	leader.expectCLI("stop --yes", 1, "no confirmation from "+hung.name)
	hung.kill()
	for _, n := range c.nodes {
		n.exitCode(t)
	}
	c.start(c.nodes...)
	leader.awaitSafeToStop()
	if after := leader.mustStatus(); len(after.Failovers)+len(after.Losses) > 0 {
		t.Errorf("failovers %+v, losses %+v", after.Failovers, after.Losses)
	}
}

// The status lists an override, and once it is removed, all nodes return to the value that they had.
func TestUnsetOverride(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, "--shards", "2")
	first, second := c.nodes[0], c.nodes[1]
	first.withFlags("--timeout", "400")
	second.withFlags("--timeout", "500")
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	first.expectCLI("status", 0, "The nodes disagree about timeout.")
	before := first.setting("timeout")
	first.mustDo("CONFIG", "SET", "timeout", "100", "masterauth", "secret")
	first.expectCLI("status", 0, "500 on n2")
	if report := first.mustDo("TROUPE", "STATS", "1", "0"); strings.Contains(report, `"secret"`) {
		t.Errorf("the stats reveal a password: %s", report)
	}
	first.expectCLI("unset replication-factor", 1, "cannot be unset")
	first.expectCLI("unset timeout masterauth", 0, "now decide")
	c.awaitSetting("timeout", before)
}
