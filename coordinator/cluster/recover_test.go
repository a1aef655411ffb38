package cluster

import (
	"errors"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// ownsAll tells whether the members that a node knows have all shards between them, and
// are these.
func ownsAll(n *node, members ...string) bool {
	d := n.Topology()
	if len(d.Members) != len(members) {
		return false
	}
	for _, m := range d.Members {
		if !slices.Contains(members, m.Name) || m.State != topology.Up {
			return false
		}
	}
	for _, p := range d.Assignments {
		if d.Member(p.Primary) == nil {
			return false
		}
	}
	return true
}

// TestRecover: two of five are left. One is told to go on; the other one follows with its
// shards, a new node joins, and one of the lost ones that comes back begins anew.
func TestRecover(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	o := g.options()
	o.Join, o.Expect, o.Dir = []string{gossip(o)}, 1, t.TempDir()
	g.start(o)
	for range 4 {
		o := g.joiner()
		o.Dir = t.TempDir()
		g.start(o)
	}
	g.waitVoters(5)
	g.wait("shards on all nodes", func() bool {
		for i, p := range g.nodes[0].Topology().Assignments {
			if p.MoveTarget != 0 { // nobody here has data to move
				_ = g.nodes[0].EndMove(testContext(t), i, p.MoveID, true)
			}
		}
		return !slices.ContainsFunc(g.nodes, func(n *node) bool { return n.ShardCount() < 2 })
	})
	if err := g.nodes[3].Recover(testContext(t)); !errors.Is(err, errHasQuorum) {
		t.Fatal("a cluster that is well was recovered:", err)
	}
	before := g.nodes[4].Topology()
	for _, n := range g.nodes[:3] {
		n.stop()
	}
	left := g.nodes[3:]
	g.wait("the loss of the quorum", func() bool {
		return left[0].checkQuorumLost() == nil && left[1].checkQuorumLost() == nil && len(left[0].Missing().Nodes) == 3
	})
	if m := left[0].Missing(); m.Shards+left[0].ShardCount()+left[1].ShardCount() != 12 {
		t.Errorf("missing: %+v", m)
	}
	if err := left[0].Recover(testContext(t)); err != nil {
		t.Fatal(err)
	}
	g.waitAll("the cluster of two", func(n *node) bool { return ownsAll(n, "n4", "n5") && n.serves() })
	after := left[1].Topology()
	if after.ClusterID == before.ClusterID || after.ClusterID != left[0].Topology().ClusterID {
		t.Errorf("cluster %s is %s now", before.ClusterID, after.ClusterID)
	}
	for i, p := range before.Assignments { // what was there is there
		if p.Primary == before.Self && after.Assignments[i] != p {
			t.Errorf("shard %d: %+v is %+v now", i, p, after.Assignments[i])
		}
	}
	if _, err := left[1].Propose(testContext(t), catalog.NewSettings("a", "b")); err != nil {
		t.Error(err)
	}

	o = g.options()
	o.Join = []string{gossip(left[1].o)}
	g.start(o)
	g.waitAll("a new node", func(n *node) bool { return ownsAll(n, "n4", "n5", "n6") })

	g.start(g.nodes[0].o)
	g.wait("one of the lost nodes", func() bool { return ownsAll(g.nodes[6], "n1", "n4", "n5", "n6") && g.nodes[6].serves() })
	if id := g.nodes[6].Topology().ClusterID; id != after.ClusterID {
		t.Errorf("it is in cluster %s", id)
	}
}

// TestRecoverLearner: of two nodes the only voter is gone. The other one, which has no
// vote and hears of no election, does not wait for ever when it leaves, and can go on alone.
func TestRecoverLearner(t *testing.T) {
	t.Parallel()
	g := startCluster(t, 2)
	g.waitAll("both nodes", func(n *node) bool { return ownsAll(n, "n1", "n2") })
	if d := g.nodes[1].Topology(); len(d.Voters) != 1 {
		t.Fatalf("%d voters", len(d.Voters))
	}
	g.leader().stop()
	left := g.up()[0]
	g.wait("the loss of the leader", func() bool { return left.checkQuorumLost() == nil && len(left.Missing().Nodes) == 1 })
	if err := left.Leave(testContext(t), false); err == nil {
		t.Error("it has left, and nobody could have heard it")
	}
	left.leaving.Store(false)
	if err := left.Recover(testContext(t)); err != nil {
		t.Fatal(err)
	}
	g.waitAll("the cluster of one", func(n *node) bool { return ownsAll(n, left.o.Name) && n.serves() && n.ShardCount() == 12 })
}
