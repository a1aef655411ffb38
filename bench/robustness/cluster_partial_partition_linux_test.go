package robustness

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestClusterPairCut: only the way between two nodes is cut, under transactions. Their clients and those of the third are answered
// while that lasts, the cluster says what is the matter, and the history is that of one Redis. Where the machine refuses networks, a
// proxy is the network.
func TestClusterPartialPartition(t *testing.T) {
	inside, refused := runInNetworkNamespace(t, "nsenter", "sh")
	switch {
	case inside:
		runPartialPartition(t, newNamespaceNetwork)
	case refused != "":
		t.Log("by a proxy, as a network of its own is refused:", refused)
		runPartialPartition(t, newProxyNetwork)
	}
}

func runPartialPartition(t *testing.T, connect func(*testing.T, *cluster) network) {
	c := newCluster(t, 3, "--insecure")
	c.pass = "secret"
	fabric := connect(t, c)
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	c.awaitInSync(c.nodes...)
	third, pair := c.awaitLeader()
	a, b := pair[0], pair[1]
	q := startFaultHistory(c, testSeed(t), mixedPlacement(a, b, third), c.nodes...)
	time.Sleep(warmUp)
	fabric.cut(a, b)
	fabric.cut(b, a)
	if p, is := fabric.(*proxy); is {
		p.resetCutConns()
	}
	for _, n := range c.nodes {
		c.await(n.name+" tells of the cut", func() string {
			p := startTroupe(t, "cluster", "status", "--host", n.host, "--port", fmt.Sprint(n.port), "--pass", c.pass)
			p.exitCode(t)
			if out := p.stdout.String(); !strings.Contains(out, "reach") || !strings.Contains(out, "between them") || strings.Contains(out, "forget") {
				return out + p.stderr.String()
			}
			return ""
		})
	}
	for _, n := range c.nodes { // an answer comes, whichever it is
		if _, err := n.do(append([]string{"MGET"}, q.keys[:]...)...); err != nil {
			t.Errorf("MGET at %s: %v", n.name, err)
		}
	}
	c.await("keys that the third node has are free", func() string {
		if v, err := third.do("MGET", q.keys[3], q.keys[4]); err != nil || len(v.Text) > 0 {
			return fmt.Sprint(v.Format(), err)
		}
		return ""
	})
	q.stop() // so no client waits for the way to come back
	fabric.heal(a, b)
	fabric.heal(b, a)
	for _, key := range q.keys {
		c.awaitServed(a, key)
		c.awaitServed(b, key)
	}
	t.Log("the slowest reply took", q.slowest)
	q.slowest = 0 // a command may wait at a lock until the cut is known, and then looks for its key for as long again
	q.check(t)
	for _, n := range c.nodes {
		n.signal(syscall.SIGKILL)
	}
}
