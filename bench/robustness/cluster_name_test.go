package robustness

import "testing"

// TestClusterNameInUse checks that a node is rejected immediately, without leaving any state, if a live node has the
// same name. Once the live node has crashed, a new node can take its name and its place in the cluster.
func TestClusterNameInUse(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	for _, dir := range []string{"", t.TempDir()} {
		for _, original := range c.nodes[:2] {
			second := c.addNode()
			second.name, second.dir = original.name, dir
			second.expectStartupFailure("node "+original.name+" is already running at "+original.addr(), "--name")
		}
	}
	c.awaitBalanced(c.nodes[:2]...)

	original := c.nodes[1]
	original.kill()
	duplicate := c.addNode() // uses different ports
	duplicate.name = original.name
	c.start(duplicate)
	c.awaitBalanced(c.nodes[0], duplicate)
}
