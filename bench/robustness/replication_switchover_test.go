package robustness

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// TestTemporaryPrimaryCrashKeepsData stops one node gracefully and then kills the node that has temporarily taken over
// its shards. After both restart, the temporary primary must recover the shards and return them to their preferred
// primary.
func TestTemporaryPrimaryCrashKeepsData(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const keys = 1000
	c := startPersistentReplicated(t, 2, keys)
	c.nodes[0].terminate()
	time.Sleep(time.Second) // let the data reach the disk
	c.nodes[1].mustDo("SET", "later", "1")
	c.nodes[1].kill()
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	if got, err := c.nodes[0].client(1).DBSize(t.Context()).Result(); err != nil || got != keys+1 {
		t.Errorf("%d of %d keys remain (%v)", got, keys+1, err)
	}
}

// TestPrimaryAndReplicaStopGracefully stops a primary and its replica, in both orders, and checks that the remaining
// nodes serve all keys.
func TestPrimaryAndReplicaStopGracefully(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const keys = 1000
	c := startPersistentReplicated(t, 5, keys)
	for _, replicaFirst := range []bool{false, true} {
		st := c.nodes[0].mustStatus()
		replica := st.Node(st.Node(st.Self).InSync[0]).Name
		at := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == replica })
		pair := []*node{c.nodes[0], c.nodes[at]}
		if replicaFirst {
			slices.Reverse(pair)
		}
		pair[0].terminate()
		pair[1].terminate()
		if got := c.nodes[at%4+1].mustDo("DBSIZE"); got != fmt.Sprint(keys) {
			t.Errorf("%s of %d keys are available", got, keys)
		}
		c.start(pair...)
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)
	}
	if got := c.nodes[0].mustDo("DBSIZE"); got != fmt.Sprint(keys) {
		t.Errorf("%s of %d keys remain", got, keys)
	}
}

// TestCrashAfterSwitchoverKeepsData kills all nodes just after a restarted node has taken back its shards, but before
// it has checkpointed them.
func TestCrashAfterSwitchoverKeepsData(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const keys = 100_000
	c := startPersistentReplicated(t, 3, keys)
	restarted := c.nodes[0]
	restarted.terminate()
	c.start(restarted)
	for end := time.Now().Add(replyTimeout); ; time.Sleep(time.Millisecond) {
		if st := restarted.mustStatus(); st.Node(st.Self).Shards > 0 {
			break
		} else if time.Now().After(end) {
			t.Fatal("the shards did not return to the restarted node")
		}
	}
	restarted.mustDo("DBSIZE") // wait until the shards are open
	for _, n := range c.nodes {
		n.kill()
	}
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	if got := restarted.mustDo("DBSIZE"); got != fmt.Sprint(keys) {
		t.Errorf("%s of %d keys remain", got, keys)
	}
}

// TestReplicaStopsBeforePromotion kills a primary and gracefully stops its only replica before the failover. The
// remaining nodes must serve all keys.
func TestReplicaStopsBeforePromotion(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const keys = 1000
	c := startPersistentReplicated(t, 5, keys)
	st := c.nodes[0].mustStatus()
	replica := st.Node(st.Node(st.Self).InSync[0]).Name
	at := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == replica })
	c.nodes[0].kill()
	c.nodes[at].terminate()
	c.await("all keys to be available", func() string {
		if got, err := c.nodes[at%4+1].do("DBSIZE"); err != nil || string(got.Text) != fmt.Sprint(keys) {
			return fmt.Sprint(got.Format(), err)
		}
		return ""
	})
}
