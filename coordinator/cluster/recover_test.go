package cluster

import (
	"errors"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// hasExactMembers reports whether n sees exactly the given members, all of them up, and every shard assigned to one of
// them.
func hasExactMembers(n *node, members ...string) bool {
	topo := n.Topology()
	if len(topo.Members) != len(members) {
		return false
	}
	for _, m := range topo.Members {
		if !slices.Contains(members, m.Name) || m.State != topology.Up {
			return false
		}
	}
	for _, a := range topo.Assignments {
		if topo.Member(a.Primary) == nil {
			return false
		}
	}
	return true
}

// TestRecover recovers a five-node cluster from two survivors. The second survivor must follow with its shards, a new
// node must be able to join, and a lost node that returns must rejoin as a new member.
func TestRecover(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	o := g.options()
	o.Join, o.Expect, o.Dir = []string{gossipAddr(o)}, 1, t.TempDir()
	g.start(o)
	for range 4 {
		o := g.joiner()
		o.Dir = t.TempDir()
		g.start(o)
	}
	g.waitVoters(5)
	g.wait("shards on all nodes", func() bool {
		for i, a := range g.nodes[0].Topology().Assignments {
			if a.MoveTarget != 0 { // There is no real data to transfer.
				_ = g.nodes[0].EndMove(testContext(t), i, a.MoveID, true)
			}
		}
		return !slices.ContainsFunc(g.nodes, func(n *node) bool { return n.ShardCount() < 2 })
	})
	if err := g.nodes[3].Recover(testContext(t)); !errors.Is(err, errHasQuorum) {
		t.Fatal("recovering a healthy cluster:", err)
	}
	before := g.nodes[4].Topology()
	for _, n := range g.nodes[:3] {
		n.stop()
	}
	survivors := g.nodes[3:]
	g.wait("quorum to be lost", func() bool {
		return survivors[0].recoverer.checkQuorumLost() == nil && survivors[1].recoverer.checkQuorumLost() == nil &&
			len(survivors[0].Missing().Nodes) == 3
	})
	if m := survivors[0].Missing(); m.Shards+survivors[0].ShardCount()+survivors[1].ShardCount() != 12 {
		t.Errorf("missing: %+v", m)
	}
	if err := survivors[0].Recover(testContext(t)); err != nil {
		t.Fatal(err)
	}
	g.waitAll("a two-node cluster", func(n *node) bool { return hasExactMembers(n, "n4", "n5") && n.serves() })
	after := survivors[1].Topology()
	if after.ClusterID == before.ClusterID || after.ClusterID != survivors[0].Topology().ClusterID {
		t.Errorf("cluster ID was %s, now %s", before.ClusterID, after.ClusterID)
	}
	for i, a := range before.Assignments { // The survivor keeps its shards.
		if a.Primary == before.Self && after.Assignments[i] != a {
			t.Errorf("shard %d was %+v, now %+v", i, a, after.Assignments[i])
		}
	}
	if _, err := survivors[1].Propose(testContext(t), catalog.NewSettings("a", "b")); err != nil {
		t.Error(err)
	}

	o = g.options()
	o.Join = []string{gossipAddr(survivors[1].opts)}
	g.start(o)
	g.waitAll("the new node to join", func(n *node) bool { return hasExactMembers(n, "n4", "n5", "n6") })

	g.start(g.nodes[0].opts)
	g.wait("the lost node to rejoin", func() bool {
		return hasExactMembers(g.nodes[6], "n1", "n4", "n5", "n6") && g.nodes[6].serves()
	})
	if id := g.nodes[6].Topology().ClusterID; id != after.ClusterID {
		t.Errorf("the returning node is in cluster %s", id)
	}
}

// TestRecoverLearner stops the only voter of a two-node cluster. The learner, which never sees an election, must not
// wait forever in Leave, and must be able to recover alone.
func TestRecoverLearner(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 2)
	g.waitAll("both nodes", func(n *node) bool { return hasExactMembers(n, "n1", "n2") })
	if topo := g.nodes[1].Topology(); len(topo.Voters) != 1 {
		t.Fatalf("%d voters", len(topo.Voters))
	}
	g.leader().stop()
	survivor := g.runningNodes()[0]
	g.wait("quorum to be lost", func() bool {
		return survivor.recoverer.checkQuorumLost() == nil && len(survivor.Missing().Nodes) == 1
	})
	if got, err := survivor.Leave(testContext(t), false); got == Left && err == nil {
		t.Error("Leave succeeded without a quorum")
	}
	survivor.joiner.leaving.Store(false)
	if err := survivor.Recover(testContext(t)); err != nil {
		t.Fatal(err)
	}
	g.waitAll("a single-node cluster", func(n *node) bool {
		return hasExactMembers(n, survivor.opts.Name) && n.serves() && n.ShardCount() == 12
	})
}
