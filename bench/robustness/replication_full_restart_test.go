package robustness

import (
	"syscall"
	"testing"
	"time"
)

// TestCopiesAllEnd: all nodes of a cluster with copies end at once, by a signal or kill -9, and are back with their keys when they are
// started again.
func TestReplicatedClusterSurvivesFullRestart(t *testing.T) {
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
		t.Logf("%v: all have ended after %v", s, time.Since(start))
		c.start(c.nodes...)
		t.Logf("all serve after %v", time.Since(start))
		if got, err := c.nodes[1].client(1).DBSize(t.Context()).Result(); err != nil || got != keys {
			t.Errorf("after %v there are %d keys of %d (%v)", s, got, keys, err)
		}
		c.awaitInSync(c.nodes...)
	}
}
