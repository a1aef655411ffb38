package robustness

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// TestClusterQuickStart follows the quick start: it runs troupe three times without flags, adds a fourth node and
// drains one, and clients must see no errors. It runs in a network namespace because it uses the default ports.
func TestClusterQuickStart(t *testing.T) {
	slowtest.BeforeMerge(t)
	isChild, skipReason := runInNetworkNamespace(t)
	if skipReason != "" {
		t.Skip("needs a network namespace:", skipReason)
	}
	if !isChild {
		return
	}
	seed := testSeed(t)
	c := &cluster{t: t}
	t.Cleanup(c.checkAndStop)
	add := func() *node {
		i := len(c.nodes)
		n := &node{c: c, name: fmt.Sprintf("127.0.0.1-%d", 6379+i), host: "127.0.0.1", port: 6379 + i}
		c.nodes = append(c.nodes, n)
		n.process = startTroupe(t)
		return n
	}
	for range 3 {
		add()
	}
	c.matchProcessesToPorts()
	c.awaitBalanced(c.nodes...)
	cli := func(args ...string) string {
		t.Helper()
		p := startTroupe(t, append([]string{"cluster"}, args...)...)
		if code := p.exitCode(t); code != 0 {
			t.Errorf("troupe cluster %v exited with %d:\n%s%s", args, code, p.stdout.String(), p.stderr.String())
		}
		return p.stdout.String()
	}
	if _, err := exec.LookPath("redis-cli"); err == nil {
		if got := runRedisTool(t, "redis-cli", c.nodes[1].addr(), "", "MSET", "a", "1", "b", "2", "c",
			"3"); got != "OK\n" {
			t.Errorf("MSET: %s", got)
		}
	} else {
		c.nodes[1].mustDo("MSET", "a", "1", "b", "2", "c", "3")
	}
	expectABC := func(n *node) {
		t.Helper()
		if got := do(t, dial(t, n.addr()), "MGET", "a", "b", "c"); !strings.Contains(got, `"1"`) ||
			!strings.Contains(got, `"2"`) || !strings.Contains(got, `"3"`) {
			t.Errorf("MGET at %s: %s", n.name, got)
		}
	}
	expectABC(c.nodes[2])
	if out := cli("status"); !strings.Contains(out, "127.0.0.1-6381") || !strings.Contains(out, "up") {
		t.Errorf("status:\n%s", out)
	}
	populate(t, c.nodes[0], 20000)
	tr := startTraffic(t, seed, 2, c.nodes[0], c.nodes[2])

	add()
	c.nodes[3].awaitStart()
	c.awaitBalanced(c.nodes...)
	expectABC(c.nodes[3])
	if out := cli("drain", "--yes", c.nodes[1].name); !strings.Contains(out, "is empty") {
		t.Errorf("drain:\n%s", out)
	}
	expectABC(c.nodes[1])
	c.nodes[1].terminate()
	rest := []*node{c.nodes[0], c.nodes[2], c.nodes[3]}
	c.awaitBalanced(rest...)
	c.nodes[3].terminate()
	c.awaitBalanced(rest[:2]...)
	tr.verify(c.nodes[0])
	expectABC(c.nodes[0])
	for _, n := range c.nodes {
		if out := n.stderr.String(); strings.Contains(out, "the accepting node in  ()") {
			t.Errorf("%s printed a malformed message:\n%s", n.name, out)
		}
	}
}

// TestQuickStartSurvivesKill follows the failover part of the quick start: it starts three nodes, writes a key, kills
// the key's primary, and reads the key back. It runs in a network namespace because it uses the default ports.
func TestQuickStartSurvivesKill(t *testing.T) {
	slowtest.Nightly(t)
	isChild, skipReason := runInNetworkNamespace(t)
	if skipReason != "" {
		t.Skip("needs a network namespace:", skipReason)
	}
	if !isChild {
		return
	}
	c := &cluster{t: t}
	t.Cleanup(c.checkAndStop)
	for i := range 3 {
		c.nodes = append(c.nodes, &node{
			c: c, name: fmt.Sprintf("127.0.0.1-%d", 6379+i), host: "127.0.0.1", port: 6379 + i, process: startTroupe(t),
		})
	}
	c.matchProcessesToPorts()
	c.awaitBalanced(c.nodes...)
	for i, victim := range c.nodes[:2] {
		c.awaitInSync(c.nodes...)
		other := c.nodes[i+1]
		key := c.keyOf(victim, "greeting")
		if got := other.mustDo("SET", key, "hello"); got != "OK" {
			t.Fatalf("SET: %s", got)
		}
		victim.kill()
		if got := other.mustDo("GET", key); got != "hello" {
			t.Errorf("GET after the node was killed: %s", got)
		}
		victim.process = startTroupe(t) // the new process takes the freed port
		c.awaitBalanced(c.nodes...)
	}
}

// matchProcessesToPorts assigns each process to the node with the same port. Processes that start concurrently without
// flags claim the default ports in any order.
func (c *cluster) matchProcessesToPorts() {
	c.t.Helper()
	byPort := map[string]*process{}
	for _, n := range c.nodes {
		_, port, err := net.SplitHostPort(n.process.addr(c.t))
		if err != nil {
			c.t.Fatal(err)
		}
		byPort[port] = n.process
	}
	for _, n := range c.nodes {
		if n.process = byPort[fmt.Sprint(n.port)]; n.process == nil {
			c.t.Fatalf("no process is listening on port %d", n.port)
		}
	}
}

// A network connects the nodes of a cluster and can inject partitions.
type network interface {
	// cut silently drops all traffic from one node to the given nodes.
	cut(from *node, to ...*node)
	// heal undoes cut.
	heal(from *node, to ...*node)
}

// A partitionMode describes how a node is partitioned from the others.
type partitionMode struct {
	name                       string
	dropOutgoing, dropIncoming bool
	hold                       time.Duration
}

// apply calls f, which is network.cut or network.heal, for each affected direction.
func (s *partitionMode) apply(f func(from *node, to ...*node), isolated *node, others []*node) {
	if s.dropOutgoing {
		f(isolated, others...)
	}
	for _, n := range others {
		if s.dropIncoming {
			f(n, isolated)
		}
	}
}

// TestClusterPartition partitions one node from the others. The minority side must stop serving when its lease expires,
// and the majority must keep serving its keys. No acknowledged write may be lost, and the cluster must recover when the
// partition heals. The test falls back to a proxy if network namespaces are unavailable.
func TestClusterPartition(t *testing.T) {
	slowtest.Nightly(t)
	modes := []partitionMode{
		{name: "both directions", dropOutgoing: true, dropIncoming: true, hold: replyTimeout + 2*time.Second},
		{name: "outgoing only", dropOutgoing: true},
		{name: "incoming only", dropIncoming: true},
	}
	isChild, skipReason := runInNetworkNamespace(t, "nsenter", "sh")
	switch {
	case isChild:
		runPartitions(t, newNamespaceNetwork, modes...)
	case skipReason != "":
		t.Log("using a proxy because network namespaces are unavailable:", skipReason)
		runPartitions(t, newProxyNetwork, modes...)
	}
}

var partitions = flag.Int("partitions", 1, "number of partitions in TestPartitionsKeepAcknowledgedWrites")

// TestPartitionsKeepAcknowledgedWrites isolates a random node under load, in one or both directions, until the others
// have declared it down. It always uses the proxy, so that the fallback of TestClusterPartition is exercised too.
func TestPartitionsKeepAcknowledgedWrites(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	seed := testSeed(t)
	c := newCluster(t, 3, "--insecure", "--replication-factor", "2")
	links := newProxyNetwork(t, c)
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	c.awaitInSync(c.nodes...)
	for round := range *partitions {
		mode := partitionMode{dropOutgoing: round%3 != 2, dropIncoming: round%3 != 1}
		at := rand.IntN(len(c.nodes))
		isolated, others := c.nodes[at], slices.Concat(c.nodes[:at], c.nodes[at+1:])
		wl := c.startWorkloads(seed + uint64(round))
		time.Sleep(warmUp)
		mode.apply(links.cut, isolated, others)
		c.awaitState(others[0], isolated, "down")
		time.Sleep(warmUp)
		mode.apply(links.heal, isolated, others)
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)
		wl.check()
	}
	for _, n := range c.nodes {
		n.signal(syscall.SIGKILL)
	}
}

// TestUnreachableMachineFailsOver drops all packets to and from each node in turn, under load, and logs how long its
// keys refuse writes.
func TestUnreachableMachineFailsOver(t *testing.T) {
	slowtest.Nightly(t)
	isChild, skipReason := runInNetworkNamespace(t, "nsenter", "sh")
	if skipReason != "" {
		t.Skip("needs a network namespace:", skipReason)
	}
	if !isChild {
		return
	}
	c := newCluster(t, 3, "--insecure", "--protected-mode", "no", "--replication-factor", "2")
	links, mode := newNamespaceNetwork(t, c), partitionMode{dropOutgoing: true, dropIncoming: true}
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	for i, victim := range c.nodes {
		c.awaitInSync(c.nodes...)
		others, wl := slices.Concat(c.nodes[:i], c.nodes[i+1:]), c.startWorkloads(testSeed(t)+uint64(i))
		time.Sleep(warmUp)
		measureFailover(c, victim, func() { mode.apply(links.cut, victim, others) })
		mode.apply(links.heal, victim, others)
		c.awaitBalanced(c.nodes...)
		wl.check()
	}
	for _, n := range c.nodes {
		n.signal(syscall.SIGKILL)
	}
}

// runPartitions isolates the catalog leader once for each mode.
func runPartitions(t *testing.T, connect func(*testing.T, *cluster) network, modes ...partitionMode) {
	seed := testSeed(t)
	c := newCluster(t, 3, "--insecure")
	c.pass = "secret"
	links := connect(t, c)
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	for _, mode := range modes {
		isolated, others := c.awaitLeader()
		untouched := c.keyInFirstShard(isolated, "untouched:")
		fh := startFaultHistory(c, seed, mixedPlacement(isolated, others[0], others[1]), c.nodes...)
		time.Sleep(warmUp)
		cut := time.Now()
		mode.apply(links.cut, isolated, others)
		c.await("the minority to reject commands", func() string {
			if v, err := isolated.do("GET", untouched); err != nil ||
				!strings.HasPrefix(string(v.Text), "CLUSTERDOWN") {
				return fmt.Sprint(v.Format(), err)
			}
			return ""
		})
		refusedAfter := time.Since(cut)
		c.awaitState(others[0], isolated, "down")
		c.awaitState(others[1], isolated, "down")
		t.Logf("%s: the minority rejected commands after %v; the majority detected the partition after %v",
			mode.name, refusedAfter, time.Since(cut))
		if tooSlow(refusedAfter, replyTimeout) {
			t.Errorf("%s: the minority kept serving for %v", mode.name, refusedAfter)
		}
		for _, k := range victimKeys { // these keys may be locked by the majority's transactions
			start := time.Now()
			v, err := isolated.do("EXISTS", fh.keys[k])
			if took := time.Since(start); err != nil || v.Kind != client.Error || tooSlow(took, maxReplyLatency) {
				t.Errorf("%s: for key %d, the minority replied %s %v after %v", mode.name, k, v.Format(), err, took)
			}
		}
		c.awaitServed(others[0], fh.keys[1])
		c.awaitServed(others[1], fh.keys[3])
		time.Sleep(mode.hold - time.Since(cut)) // waiting commands must get a reply before the partition heals
		mode.apply(links.heal, isolated, others)
		c.awaitBalanced(c.nodes...)
		time.Sleep(warmUp)
		fh.check(t)
		seed++
	}
	for _, n := range c.nodes {
		n.signal(syscall.SIGKILL)
	}
}
