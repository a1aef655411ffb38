package robustness

import (
	"strings"
	"testing"
)

// Nodes without --dir forget their cluster with their process. As long as one of them
// remembers it the others wait and say why; once nobody does they found one anew.
func TestClusterBootstrapsAgain(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	first, second, third := c.nodes[0], c.nodes[1], c.nodes[2]
	first.kill()
	second.kill()
	first.start()
	second.start()
	for _, n := range []*node{first, second} {
		early := connect(t, n)
		c.await("the reason for waiting", func() string {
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
