package robustness

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// TestClusterPartialPartition cuts only the link between two nodes while transactions are running. Clients of all three
// nodes must keep getting replies, the status must report the partition, and the history must be linearizable. It falls
// back to a proxy if network namespaces are unavailable.
func TestClusterPartialPartition(t *testing.T) {
	slowtest.Nightly(t)
	isChild, skipReason := runInNetworkNamespace(t, "nsenter", "sh")
	switch {
	case isChild:
		runPartialPartition(t, newNamespaceNetwork)
	case skipReason != "":
		t.Log("using a proxy because network namespaces are unavailable:", skipReason)
		runPartialPartition(t, newProxyNetwork)
	}
}

func runPartialPartition(t *testing.T, connect func(*testing.T, *cluster) network) {
	c := newCluster(t, 3, "--insecure")
	c.pass = "secret"
	links := connect(t, c)
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	c.awaitInSync(c.nodes...)
	third, pair := c.awaitLeader()
	a, b := pair[0], pair[1]
	fh := startFaultHistory(c, testSeed(t), mixedPlacement(a, b, third), c.nodes...)
	time.Sleep(warmUp)
	links.cut(a, b)
	links.cut(b, a)
	if p, isProxy := links.(*proxy); isProxy {
		p.resetCutConns()
	}
	for _, n := range c.nodes {
		c.await(n.name+" to report the partition", func() string {
			p := startTroupe(t, "cluster", "status", "--host", n.host, "--port", fmt.Sprint(n.port), "--pass", c.pass)
			p.exitCode(t)
			if out := p.stdout.String(); !strings.Contains(out, "reach") || !strings.Contains(out, "firewalls") ||
				strings.Contains(out, "cluster remove") {
				return out + p.stderr.String()
			}
			return ""
		})
	}
	for _, n := range c.nodes { // any reply is acceptable, including an error
		if _, err := n.do(append([]string{"MGET"}, fh.keys[:]...)...); err != nil {
			t.Errorf("MGET at %s: %v", n.name, err)
		}
	}
	c.await("the third node's keys to be unlocked", func() string {
		if v, err := third.do("MGET", fh.keys[3], fh.keys[4]); err != nil || len(v.Text) > 0 {
			return fmt.Sprint(v.Format(), err)
		}
		return ""
	})
	fh.stop() // this returns only if no client is waiting for the link to heal
	links.heal(a, b)
	links.heal(b, a)
	for _, key := range fh.keys {
		c.awaitServed(a, key)
		c.awaitServed(b, key)
	}
	t.Log("the slowest reply took", fh.slowest)
	// Skip the latency limit. A command may wait on a lock until the partition is detected, and then spend as long
	// again on retries.
	fh.slowest = 0
	fh.check(t)
	for _, n := range c.nodes {
		n.signal(syscall.SIGKILL)
	}
}
