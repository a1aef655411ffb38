package robustness

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// TestLentShardsSurvive: while a node rests, the one that has its shards is killed. It is back with them, and gives them back.
func TestLentShardsSurvive(t *testing.T) {
	t.Parallel()
	const keys = 1000
	c := keptTwice(t, 2, keys)
	c.nodes[0].terminate()
	time.Sleep(time.Second) // the data reaches the disk
	c.nodes[1].order("SET", "later", "1")
	c.nodes[1].kill()
	c.start(c.nodes...)
	c.settle(c.nodes...)
	if got, err := c.nodes[0].client(1).DBSize(t.Context()).Result(); err != nil || got != keys+1 {
		t.Errorf("%d keys of %d are left (%v)", got, keys+1, err)
	}
}

// TestNeighboursAreStopped: a node and its partner are told to end, in either order. The others serve all keys then.
func TestNeighboursAreStopped(t *testing.T) {
	t.Parallel()
	const keys = 1000
	c := keptTwice(t, 5, keys)
	for _, partnerFirst := range []bool{false, true} {
		st := c.nodes[0].view()
		partner := st.Node(st.Node(st.Self).InSync[0]).Name
		at := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == partner })
		two := []*node{c.nodes[0], c.nodes[at]}
		if partnerFirst {
			slices.Reverse(two)
		}
		two[0].terminate()
		two[1].terminate()
		if got := c.nodes[at%4+1].order("DBSIZE"); got != fmt.Sprint(keys) {
			t.Errorf("%s keys of %d are served", got, keys)
		}
		c.start(two...)
		c.settle(c.nodes...)
		c.inSync(c.nodes...)
	}
	if got := c.nodes[0].order("DBSIZE"); got != fmt.Sprint(keys) {
		t.Errorf("%s keys of %d are left", got, keys)
	}
}

// TestShardsThatCameBackSurvive: a node has just got back what it has lent, and has no checkpoints of that yet, when all are killed.
func TestShardsThatCameBackSurvive(t *testing.T) {
	t.Parallel()
	const keys = 100_000
	c := keptTwice(t, 3, keys)
	back := c.nodes[0]
	back.terminate()
	c.start(back)
	for end := time.Now().Add(hangLimit); ; time.Sleep(time.Millisecond) {
		if st := back.view(); st.Node(st.Self).Shards > 0 {
			break
		} else if time.Now().After(end) {
			t.Fatal("the shards do not come back")
		}
	}
	back.order("DBSIZE") // they have opened
	for _, n := range c.nodes {
		n.kill()
	}
	c.start(c.nodes...)
	c.settle(c.nodes...)
	if got := back.order("DBSIZE"); got != fmt.Sprint(keys) {
		t.Errorf("%s keys of %d are left", got, keys)
	}
}

// TestHeirIsStopped: a node is killed, and its only partner is told to end before it has taken over. The others serve all keys then.
func TestHeirIsStopped(t *testing.T) {
	t.Parallel()
	const keys = 1000
	c := keptTwice(t, 5, keys)
	st := c.nodes[0].view()
	partner := st.Node(st.Node(st.Self).InSync[0]).Name
	at := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == partner })
	c.nodes[0].kill()
	c.nodes[at].terminate()
	c.await("all keys", func() string {
		if got, err := c.nodes[at%4+1].ask("DBSIZE"); err != nil || string(got.Text) != fmt.Sprint(keys) {
			return fmt.Sprint(got.Format(), err)
		}
		return ""
	})
}
