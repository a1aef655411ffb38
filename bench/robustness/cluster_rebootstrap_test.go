package robustness

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

// TestClusterBootstrapsAgain restarts nodes that run without --dir and therefore lose their cluster state when they
// exit. While one node still has that state, the restarted nodes must wait and report why. Once no node has it, they
// must bootstrap a new cluster.
func TestClusterBootstrapsAgain(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 3)
	first, second, third := c.nodes[0], c.nodes[1], c.nodes[2]
	first.kill()
	second.kill()
	first.start()
	second.start()
	for _, n := range []*node{first, second} {
		early := connect(t, n)
		c.await("the node to report why it is waiting", func() string {
			if got := do(t, early, "PING"); !strings.Contains(got, "the catalog has no leader") {
				return got
			}
			return ""
		})
	}
	third.kill()
	third.start()
	for _, n := range c.nodes {
		n.awaitStart()
	}
	c.awaitBalanced(c.nodes...)
}
