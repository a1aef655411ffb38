package robustness

import (
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// TestReplicatedClusterSurvivesFullRestart stops all nodes of a replicated cluster at once, with SIGTERM and with
// SIGKILL, and checks that all keys are present after a restart.
func TestReplicatedClusterSurvivesFullRestart(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const keys = 1000
	c := startPersistentReplicated(t, 3, keys)
	for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		start := time.Now()
		for _, n := range c.nodes {
			n.signal(s)
		}
		for _, n := range c.nodes {
			<-n.done
		}
		t.Logf("%v: all nodes exited after %v", s, time.Since(start))
		c.start(c.nodes...)
		t.Logf("all nodes are serving after %v", time.Since(start))
		if got, err := c.nodes[1].client(1).DBSize(t.Context()).Result(); err != nil || got != keys {
			t.Errorf("after %v, %d of %d keys remain (%v)", s, got, keys, err)
		}
		c.awaitInSync(c.nodes...)
	}
}
