package robustness

import "testing"

// A name is one node's as long as that answers: a second one is refused at once and leaves
// nothing behind. Once the first has crashed, its name and place are free.
func TestClusterNameInUse(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	for _, dir := range []string{"", t.TempDir()} {
		for _, first := range c.nodes[:2] {
			second := c.addNode()
			second.name, second.dir = first.name, dir
			second.expectStartupFailure("node "+first.name+" runs already, at "+first.addr(), "--name")
		}
	}
	c.awaitBalanced(c.nodes[:2]...)

	first := c.nodes[1]
	first.kill()
	again := c.addNode() // at other ports
	again.name = first.name
	c.start(again)
	c.awaitBalanced(c.nodes[0], again)
}
