package robustness

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// TestLentShardsSurvive: while a node rests, the one that has its shards is killed. It is back with them, and gives them back.
func TestTemporaryPrimaryCrashKeepsData(t *testing.T) {
	t.Parallel()
	const keys = 1000
	c := startPersistentReplicated(t, 2, keys)
	c.nodes[0].terminate()
	time.Sleep(time.Second) // the data reaches the disk
	c.nodes[1].mustDo("SET", "later", "1")
	c.nodes[1].kill()
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	if got, err := c.nodes[0].client(1).DBSize(t.Context()).Result(); err != nil || got != keys+1 {
		t.Errorf("%d keys of %d are left (%v)", got, keys+1, err)
	}
}

// TestNeighboursAreStopped: a node and its partner are told to end, in either order. The others serve all keys then.
func TestPrimaryAndReplicaStopGracefully(t *testing.T) {
	t.Parallel()
	const keys = 1000
	c := startPersistentReplicated(t, 5, keys)
	for _, replicaFirst := range []bool{false, true} {
		st := c.nodes[0].mustStatus()
		replica := st.Node(st.Node(st.Self).InSync[0]).Name
		at := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == replica })
		two := []*node{c.nodes[0], c.nodes[at]}
		if replicaFirst {
			slices.Reverse(two)
		}
		two[0].terminate()
		two[1].terminate()
		if got := c.nodes[at%4+1].mustDo("DBSIZE"); got != fmt.Sprint(keys) {
			t.Errorf("%s keys of %d are served", got, keys)
		}
		c.start(two...)
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)
	}
	if got := c.nodes[0].mustDo("DBSIZE"); got != fmt.Sprint(keys) {
		t.Errorf("%s keys of %d are left", got, keys)
	}
}

// TestShardsThatCameBackSurvive: a node has just got back what it has lent, and has no checkpoints of that yet, when all are killed.
func TestCrashAfterSwitchoverKeepsData(t *testing.T) {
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
			t.Fatal("the shards do not come back")
		}
	}
	restarted.mustDo("DBSIZE") // they have opened
	for _, n := range c.nodes {
		n.kill()
	}
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	if got := restarted.mustDo("DBSIZE"); got != fmt.Sprint(keys) {
		t.Errorf("%s keys of %d are left", got, keys)
	}
}

// TestHeirIsStopped: a node is killed, and its only partner is told to end before it has taken over. The others serve all keys then.
func TestReplicaStopsBeforePromotion(t *testing.T) {
	t.Parallel()
	const keys = 1000
	c := startPersistentReplicated(t, 5, keys)
	st := c.nodes[0].mustStatus()
	replica := st.Node(st.Node(st.Self).InSync[0]).Name
	at := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == replica })
	c.nodes[0].kill()
	c.nodes[at].terminate()
	c.await("all keys", func() string {
		if got, err := c.nodes[at%4+1].do("DBSIZE"); err != nil || string(got.Text) != fmt.Sprint(keys) {
			return fmt.Sprint(got.Format(), err)
		}
		return ""
	})
}
