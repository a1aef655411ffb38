package robustness

import (
	"fmt"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/client"
)

// TestClusterTour is README's: three terminals, three times troupe without flags, a
// fourth, a drain; with clients that must not notice. It has the usual ports for
// itself.
func TestClusterQuickStart(t *testing.T) {
	inside, refused := runInNetworkNamespace(t)
	if refused != "" {
		t.Skip("needs a network of its own:", refused)
	}
	if !inside {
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
			t.Errorf("troupe cluster %v ends with %d:\n%s%s", args, code, p.stdout.String(), p.stderr.String())
		}
		return p.stdout.String()
	}
	if _, err := exec.LookPath("redis-cli"); err == nil {
		if got := runRedisTool(t, "redis-cli", c.nodes[1].addr(), "", "MSET", "a", "1", "b", "2", "c", "3"); got != "OK\n" {
			t.Errorf("MSET: %s", got)
		}
	} else {
		c.nodes[1].mustDo("MSET", "a", "1", "b", "2", "c", "3")
	}
	expectABC := func(n *node) {
		t.Helper()
		if got := do(t, dial(t, n.addr()), "MGET", "a", "b", "c"); !strings.Contains(got, `"1"`) || !strings.Contains(got, `"2"`) || !strings.Contains(got, `"3"`) {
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
	if out := cli("drain", c.nodes[1].name); !strings.Contains(out, "is empty") {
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
		if out := n.stderr.String(); strings.Contains(out, "this node to  ()") {
			t.Errorf("%s wrote to the terminal:\n%s", n.name, out)
		}
	}
}

// TestTourOutlivesKill is README's, too: three terminals, a key, one of the nodes is killed, and the key is there. It has the
// usual ports for itself.
func TestQuickStartSurvivesKill(t *testing.T) {
	inside, refused := runInNetworkNamespace(t)
	if refused != "" {
		t.Skip("needs a network of its own:", refused)
	}
	if !inside {
		return
	}
	c := &cluster{t: t}
	t.Cleanup(c.checkAndStop)
	for i := range 3 {
		c.nodes = append(c.nodes, &node{c: c, name: fmt.Sprintf("127.0.0.1-%d", 6379+i), host: "127.0.0.1", port: 6379 + i, process: startTroupe(t)})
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
		victim.process = startTroupe(t) // it takes the port that is free
		c.awaitBalanced(c.nodes...)
	}
}

// match puts the processes in the order of the ports that they have found.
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
			c.t.Fatalf("nobody listens on port %d", n.port)
		}
	}
}

// network is what is between the nodes of a cluster.
type network interface {
	// cut loses what from sends to the others, without a word.
	cut(from *node, to ...*node)
	// heal ends what cut did.
	heal(from *node, to ...*node)
}

// separation is how a node is cut off from the others.
type partitionMode struct {
	name                       string
	dropOutgoing, dropIncoming bool // is lost
	hold                       time.Duration
}

// each calls f, which cuts or heals, for what is lost.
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

// TestClusterPartition: of a cluster that is cut in two, the smaller part refuses
// within the lease, the larger goes on with the keys it has; nothing that was
// acknowledged is lost, and it heals. Where the machine refuses networks, a proxy is
// the network.
func TestClusterPartition(t *testing.T) {
	modes := []partitionMode{
		{name: "both ways", dropOutgoing: true, dropIncoming: true, hold: replyTimeout + 2*time.Second},
		{name: "what it sends", dropOutgoing: true},
		{name: "what it hears", dropIncoming: true},
	}
	inside, refused := runInNetworkNamespace(t, "nsenter", "sh")
	switch {
	case inside:
		runPartitions(t, newNamespaceNetwork, modes...)
	case refused != "":
		t.Log("by a proxy, as a network of its own is refused:", refused)
		runPartitions(t, newProxyNetwork, modes...)
	}
}

// TestClusterPartitionByProxy: the proxy does for a network, on machines too that do
// not need it.
func TestClusterPartitionViaProxy(t *testing.T) {
	t.Parallel()
	runPartitions(t, newProxyNetwork, partitionMode{name: "both ways", dropOutgoing: true, dropIncoming: true})
}

// partition cuts the leader of a cluster off, in one way after the other.
func runPartitions(t *testing.T, connect func(*testing.T, *cluster) network, modes ...partitionMode) {
	seed := testSeed(t)
	c := newCluster(t, 3, "--insecure")
	c.pass = "secret"
	fabric := connect(t, c)
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	for _, mode := range modes {
		isolated, others := c.awaitLeader()
		untouched := c.keyInFirstShard(isolated, "untouched:")
		q := startFaultHistory(c, seed, mixedPlacement(isolated, others[0], others[1]), c.nodes...)
		time.Sleep(warmUp)
		cut := time.Now()
		mode.apply(fabric.cut, isolated, others)
		c.await("the smaller part refuses", func() string {
			if v, err := isolated.do("GET", untouched); err != nil || !strings.HasPrefix(string(v.Text), "CLUSTERDOWN") {
				return fmt.Sprint(v.Format(), err)
			}
			return ""
		})
		refusedAfter := time.Since(cut)
		c.awaitState(others[0], isolated, "down")
		c.awaitState(others[1], isolated, "down")
		t.Logf("%s: the smaller part refuses after %v, the larger one knows after %v", mode.name, refusedAfter, time.Since(cut))
		if refusedAfter > replyTimeout {
			t.Errorf("%s: it served for %v", mode.name, refusedAfter)
		}
		for _, k := range victimKeys { // that may be locked by transactions of the other part
			start := time.Now()
			v, err := isolated.do("EXISTS", q.keys[k])
			if took := time.Since(start); err != nil || v.Kind != client.Error || took > maxReplyLatency {
				t.Errorf("%s: of key %d the smaller part says %s %v after %v", mode.name, k, v.Format(), err, took)
			}
		}
		c.awaitServed(others[0], q.keys[1])
		c.awaitServed(others[1], q.keys[3])
		time.Sleep(mode.hold - time.Since(cut)) // what waits on either side must not wait for the end of it
		mode.apply(fabric.heal, isolated, others)
		c.awaitBalanced(c.nodes...)
		time.Sleep(warmUp)
		q.check(t)
		seed++
	}
	for _, n := range c.nodes {
		n.signal(syscall.SIGKILL)
	}
}
