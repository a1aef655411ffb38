package robustness

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// TestKilledNodesKeepAcknowledgedWrites kills and restarts persistent nodes at random times under load, including
// during checkpoints.
func TestKilledNodesKeepAcknowledgedWrites(t *testing.T) {
	slowtest.Nightly(t)
	for _, c := range []struct{ nodes, rounds int }{{1, 5}, {3, 4}} {
		t.Run(fmt.Sprint(c.nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			killAndCheck(t, c.nodes, c.rounds)
		})
	}
}

func killAndCheck(t *testing.T, nodes, rounds int) {
	c := newCluster(t, nodes)
	for _, n := range c.nodes {
		n.dir = t.TempDir()
	}
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	wl := c.startWorkloads(testSeed(t))
	for round := range rounds {
		go func() { _, _ = c.nodes[0].do("BGREWRITEAOF") }()
		time.Sleep(200*time.Millisecond + rand.N(500*time.Millisecond))
		victims := slices.Clone(c.nodes)
		rand.Shuffle(len(victims), func(i, k int) { victims[i], victims[k] = victims[k], victims[i] })
		if round%2 == 1 { // even rounds kill all nodes
			victims = victims[:1]
		}
		for _, n := range victims {
			n.kill()
		}
		c.start(victims...)
		c.awaitBalanced(c.nodes...)
	}
	wl.check()
}
