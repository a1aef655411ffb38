package robustness

import (
	"fmt"
	"slices"
	"testing"
)

// TestPartnerOutOfReach: the way between a node and its partner is cut, and both stay members. Another node gets the copy meanwhile, and
// gives it up when the way is back. If the node dies before that, nothing is lost.
func TestPartnerOutOfReach(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4, "--insecure", "--replication-factor", "2")
	c.pass = "secret"
	between := behindProxy(t, c)
	c.start(c.nodes...)
	c.settle(c.nodes...)
	c.inSync(c.nodes...)
	leader, others := c.leads()
	copiedBy := func(n *node) (names []string) {
		st := leader.view()
		for _, by := range memberOf(st, n.name).InSync {
			names = append(names, st.Node(by).Name)
		}
		return names
	}
	owner := others[slices.IndexFunc(others, func(n *node) bool { return copiedBy(n)[0] != leader.name })]
	partner := others[slices.IndexFunc(others, func(n *node) bool { return copiedBy(owner)[0] == n.name })]
	way, key := separation{sends: true, hears: true}, c.keyOf(owner, "cut")
	for _, cut := range []bool{true, false, true} {
		if cut {
			way.each(between.cut, owner, []*node{partner})
		} else {
			way.each(between.heal, owner, []*node{partner})
		}
		c.await(fmt.Sprint("one copy, with a cut: ", cut), func() string {
			if by := copiedBy(owner); len(by) != 1 || (by[0] == partner.name) == cut {
				return fmt.Sprint("copied by ", by)
			}
			return ""
		})
	}
	owner.order("SET", key, "written")
	owner.kill()
	c.awaitServed(leader, key)
	if got := leader.order("GET", key); got != "written" {
		t.Errorf("the key has %q", got)
	}
}
