package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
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

func isStaleRecovery(loss topology.Loss) bool { return loss.Kind == topology.LossStaleRecovery }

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
		return survivors[0].recoverer.checkQuorumLost(nil) == nil &&
			survivors[1].recoverer.checkQuorumLost(nil) == nil && len(survivors[0].Missing(t.Context()).Nodes) == 3
	})
	if m := survivors[0].Missing(t.Context()); m.Shards+survivors[0].ShardCount()+survivors[1].ShardCount() != 12 {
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
	if !slices.ContainsFunc(after.Losses, isStaleRecovery) {
		t.Error("no loss says that the majority may have continued without the survivors")
	}
	for i, a := range before.Assignments { // The survivor keeps its shards.
		a.Wanted = after.Assignments[i].Wanted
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
	slowtest.BeforeMerge(t)
	t.Parallel()
	g := startCluster(t, 2)
	g.waitAll("both nodes", func(n *node) bool { return hasExactMembers(n, "n1", "n2") })
	if topo := g.nodes[1].Topology(); len(topo.Voters) != 1 {
		t.Fatalf("%d voters", len(topo.Voters))
	}
	g.leader().stop()
	survivor := g.runningNodes()[0]
	g.wait("quorum to be lost", func() bool {
		return survivor.recoverer.checkQuorumLost(nil) == nil && len(survivor.Missing(t.Context()).Nodes) == 1
	})
	if got, err := survivor.Leave(testContext(t), false, func() {}); got == Left && err == nil {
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

// TestRecoverWithLostCatalogs restarts three nodes of which two have lost their catalog. A recovery must be refused on
// such a node, and must keep all shards when it runs on the third.
func TestRecoverWithLostCatalogs(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newDurableGroup(t, 3)
	g.waitVoters(3)
	var nodes []*node
	for _, n := range g.nodes {
		n.stop()
		nodes = append(nodes, newNode(n.opts))
	}
	g.nodes = nil
	for _, n := range nodes[1:] {
		if err := os.RemoveAll(filepath.Join(n.opts.Dir, catalogDir)); err != nil {
			t.Fatal(err)
		}
	}
	started := make(chan error, len(nodes))
	for _, n := range nodes {
		go func() { started <- n.boot(testContext(t)) }()
	}
	g.wait("the nodes to find each other", func() bool {
		intact, orphan := nodes[0].log.pending.Load(), nodes[1].log.pending.Load()
		return intact != nil && orphan != nil && len(intact.Missing(t.Context()).WithoutCatalog) == 2 &&
			orphan.Missing(t.Context()).Newest != nil
	})
	if err := nodes[1].log.pending.Load().Recover(testContext(t)); err == nil {
		t.Fatal("a node without a catalog recovered the cluster")
	}
	if err := nodes[0].log.pending.Load().Recover(testContext(t)); err != nil {
		t.Fatal(err)
	}
	for range nodes {
		if err := <-started; err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range nodes {
		g.add(n)
	}
	g.waitOneCluster(3)
	if losses := nodes[0].Topology().Losses; len(losses) != 1 || !isStaleRecovery(losses[0]) {
		t.Errorf("losses: %+v", losses)
	}
}

// TestRecoverLoneWitness verifies that a witness refuses to recover the cluster by itself, and keeps running.
func TestRecoverLoneWitness(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 2)
	o := g.joiner()
	o.Witness = true
	witness := g.start(o)
	g.waitVoters(3)
	for _, n := range g.nodes[:2] {
		n.stop()
	}
	g.wait("the refusal", func() bool {
		m := witness.Missing(t.Context())
		return len(m.Nodes) == 2 && m.Refusal != ""
	})
	if err := witness.Recover(testContext(t)); !errors.Is(err, errNoDataNode) {
		t.Error(err)
	}
	select {
	case <-witness.raft.runner().Done():
		t.Error("the refused recovery has stopped Raft")
	default:
	}
}

// TestRecoverOnOutdatedSurvivor asks a node that has missed catalog entries to recover the cluster. It must name the
// survivor with the newest catalog, and report the success of that node's recovery.
func TestRecoverOnOutdatedSurvivor(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	g := newDurableGroup(t, 5)
	g.waitVoters(5)
	current, lost := g.nodes[3], g.nodes[:3]
	g.nodes[4].stop()
	g.wait("an entry that the stopped node lacks", func() bool {
		_, err := current.Propose(testContext(t), catalog.NewSettings("a", "b"))
		return err == nil
	})
	for _, n := range lost {
		n.stop()
	}
	outdated, started := newNode(g.nodes[4].opts), make(chan error, 1)
	outdated.opts.Join = []string{gossipAddr(current.opts)}
	go func() { started <- outdated.boot(testContext(t)) }()
	g.wait("the survivor with the newest catalog", func() bool {
		pending := outdated.log.pending.Load()
		return pending != nil && pending.Missing(t.Context()).Newest != nil &&
			current.recoverer.checkQuorumLost(nil) == nil && len(current.Missing(t.Context()).Nodes) == len(lost)
	})
	if err := outdated.log.pending.Load().Recover(testContext(t)); err != nil {
		t.Fatal(err)
	}
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	g.add(outdated)
	g.waitAll("a two-node cluster", func(n *node) bool {
		return hasExactMembers(n, current.opts.Name, outdated.opts.Name) && n.serves()
	})
}
