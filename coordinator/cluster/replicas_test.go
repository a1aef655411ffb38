package cluster

import (
	"errors"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// has returns all shards of a node with their epochs, as a copy of all its data has them.
func (n *node) shards() (all []topology.StoredShard) {
	d := n.Topology()
	for i, p := range d.Assignments {
		if p.Primary == d.Self {
			all = append(all, topology.StoredShard{Shard: i, Epoch: p.Epoch})
		}
	}
	return all
}

func (n *node) asReplica() topology.Replica {
	me := n.Topology().LocalMember()
	return topology.Replica{Member: me.Number, IncarnationID: me.IncarnationID}
}

// copyAt makes another node's process a copy of n's log.
func (g *group) addReplica(n, by *node) {
	g.t.Helper()
	if err := n.AddReplica(testContext(g.t), by.asReplica(), n.shards()); err != nil {
		g.t.Fatal(err)
	}
}

// still stops moves, and waits until there are none.
func (g *group) pauseMoves() {
	g.t.Helper()
	if _, err := g.nodes[0].Propose(testContext(g.t), catalog.NewBalance(true)); err != nil {
		g.t.Fatal(err)
	}
	g.waitAll("no moves", func(n *node) bool {
		return !slices.ContainsFunc(n.Topology().Assignments, func(p topology.Assignment) bool { return p.MoveTarget != 0 })
	})
}

// TestTakeOver: the node with a copy takes over from one that does not answer, which hears of it, and may join as another
// process. A copy that was dropped counts no more.
func TestFailover(t *testing.T) {
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	g.autoCommitMoves()
	g.waitAll("shards", func(n *node) bool { return n.ShardCount() == 4 })
	g.pauseMoves()
	lost, candidate, other := g.nodes[2], g.nodes[1], g.nodes[0]
	g.addReplica(lost, other)
	g.addReplica(lost, candidate)
	if err := lost.AddReplica(testContext(t), candidate.asReplica(), nil); err != nil {
		t.Error("once more:", err)
	}
	if err := lost.DropReplica(testContext(t), other.asReplica(), false, false); err != nil {
		t.Fatal(err)
	}
	if err := lost.AddReplica(testContext(t), other.asReplica(), lost.shards()[1:]); !errors.Is(err, catalog.ShardMissing) {
		t.Error("a copy without a shard:", err)
	}
	was := lost.Topology().LocalMember()
	g.partition(lost, true)
	failedOver := func(n *node) bool {
		d := n.Topology()
		return shardCount(d, was.Number) == 0 && shardCount(d, candidate.Topology().Self) == 8
	}
	g.wait("the takeover", func() bool { return failedOver(candidate) && failedOver(other) })
	d := candidate.Topology()
	if responses, as := d.Successor(was.IncarnationID); responses.Number != d.Self || as != was.IncarnationID || d.Member(was.Number).State != topology.Down {
		t.Errorf("%+v, %+v", d.PreviousIncarnations, d.Members)
	}
	if err := candidate.MarkReplicated(testContext(t), candidate.shards()); err != nil {
		t.Error(err)
	}
	if lost.isSuperseded() {
		t.Error("it knows before it can")
	}
	g.partition(lost, false)
	g.wait("the news at the node that was away", lost.isSuperseded)
	if err := lost.DropReplica(testContext(t), candidate.asReplica(), false, false); !errors.Is(err, errIncarnationEnded) {
		t.Error("a process that is over drops a copy:", err)
	}
	o := g.restartOptions(lost, false)
	o.GossipPort, o.ActorPort = freePort(t), freePort(t)
	n := g.start(o)
	if now := n.Topology().LocalMember(); now.Number != was.Number || now.IncarnationID == was.IncarnationID || n.ShardCount() != 0 {
		t.Errorf("%+v was %+v", now, was)
	}
	g.oneCluster(3)
	g.waitAll("its leases", (*node).serves)
}

// TestCopyTakesOverFirst: the next process of a member that ended comes back after its copy has taken over, and what it has
// on its disk is put aside.
func TestFailoverPrecedesRejoin(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	g.bootstrap()
	o := g.withDir(g.joiner())
	disk := newFakeDisk()
	o.Disk = disk
	n := g.start(o)
	g.autoCommitMoves()
	g.waitAll("shards", func(n *node) bool { return n.ShardCount() == 6 })
	g.pauseMoves()
	g.addReplica(n, g.nodes[0])
	g.wait("the data on the disk", func() bool { return len(disk.StoredShards()) == 6 })
	n = g.start(g.restartOptions(n, true))
	d := n.Topology()
	if shardCount(d, d.Self) != 0 || shardCount(d, g.nodes[0].Topology().Self) != 12 || !n.log.contains("given up its data") {
		t.Errorf("%+v\n%s", d.Assignments, n.log.text.String())
	}
}

// TestAloneIsTakenOver: a node that reaches no other may not drop its copy, which takes over.
func TestIsolatedNodeFailsOver(t *testing.T) {
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	n, by := g.nodes[1], g.nodes[2]
	number, refused := n.Topology().Self, false
	g.wait("the takeover", func() bool {
		// On a slow machine the leader may have changed, or not have heard the others: then it has another opinion.
		switch err := n.DropReplica(testContext(t), by.asReplica(), true, false); {
		case errors.Is(err, catalog.ReplicaRequired):
			refused = true
		case err == nil || errors.Is(err, errIncarnationEnded):
			_ = n.AddReplica(testContext(t), by.asReplica(), n.shards())
		default:
			t.Fatal(err)
		}
		return by.Topology().Member(number).Incarnation == 0
	})
	if !refused {
		t.Error("it was allowed to go on alone")
	}
	g.wait("the news", n.isSuperseded)
}

// TestForgetKeepsCopy: a node is not forgotten with its data while the only copy of that is at a member that ends.
func TestRemoveWaitsForStoppingReplica(t *testing.T) {
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	g.autoCommitMoves()
	g.waitAll("shards", func(n *node) bool { return n.ShardCount() == 4 })
	g.pauseMoves()
	lost, other, candidate := g.nodes[2], g.nodes[0], g.start(g.joiner())
	g.waitAll("the new member", func(n *node) bool { return len(n.Topology().Members) == 4 })
	g.addReplica(lost, candidate)
	if err := candidate.Cluster.BeginGracefulRestart(testContext(t)); err != nil {
		t.Fatal(err)
	}
	number := lost.Topology().Self
	g.partition(lost, true)
	g.wait("it is down", func() bool { return other.Topology().Member(number).State == topology.Down })
	if err := other.Remove(testContext(t), number); !errors.Is(err, catalog.FailoverPending) {
		t.Errorf("%v, and shards %v are lost", err, lostShards(other.Topology()))
	}
}
