package robustness

import (
	"fmt"
	"slices"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

// TestUnreachableReplicaIsReplaced cuts the link between a primary and its replica while both remain members. Another
// node must become the replica. If the primary then dies, no data may be lost.
func TestUnreachableReplicaIsReplaced(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := newCluster(t, 4, "--insecure", "--replication-factor", "2")
	c.pass = "secret"
	links := newProxyNetwork(t, c)
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	c.awaitInSync(c.nodes...)
	leader, others := c.awaitLeader()
	replicasOf := func(n *node) (names []string) {
		st := leader.mustStatus()
		for _, replicas := range memberOf(st, n.name).InSync {
			names = append(names, st.Node(replicas).Name)
		}
		return names
	}
	primary := others[slices.IndexFunc(others, func(n *node) bool { return replicasOf(n)[0] != leader.name })]
	replica := others[slices.IndexFunc(others, func(n *node) bool { return replicasOf(primary)[0] == n.name })]
	mode, key := partitionMode{dropOutgoing: true, dropIncoming: true}, c.keyOf(primary, "cut")
	mode.apply(links.cut, primary, []*node{replica})
	c.await("another replica", func() string {
		if replicas := replicasOf(primary); len(replicas) == 0 || slices.Contains(replicas, replica.name) {
			return fmt.Sprint("replicas: ", replicas)
		}
		return ""
	})
	c.awaitInSync(leader)
	primary.mustDo("SET", key, "written")
	primary.kill()
	c.awaitServed(leader, key)
	if got := leader.mustDo("GET", key); got != "written" {
		t.Errorf("the key's value is %q", got)
	}
}
