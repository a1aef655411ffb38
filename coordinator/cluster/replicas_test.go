package cluster

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// shards returns the node's shards and their epochs, as a complete replica would hold them.
func (n *node) shards() (stored []topology.StoredShard) {
	topo := n.Topology()
	for i, a := range topo.Assignments {
		if a.Primary == topo.Self {
			stored = append(stored, topology.StoredShard{Shard: i, Epoch: a.Epoch})
		}
	}
	return stored
}

func (n *node) asReplica() topology.Replica {
	self := n.Topology().LocalMember()
	return topology.Replica{Member: self.Number, IncarnationID: self.IncarnationID}
}

// addReplica adds another node to n's in-sync set.
func (g *group) addReplica(n, replica *node) {
	g.t.Helper()
	if _, err := n.AddReplica(testContext(g.t), replica.asReplica(), n.shards()); err != nil {
		g.t.Fatal(err)
	}
}

// pauseMoves pauses balancing and waits until no shard is moving.
func (g *group) pauseMoves() {
	g.t.Helper()
	if _, err := g.nodes[0].Propose(testContext(g.t), catalog.NewBalance(true)); err != nil {
		g.t.Fatal(err)
	}
	g.waitAll("all moves to finish", func(n *node) bool {
		return !slices.ContainsFunc(n.Topology().Assignments, func(a topology.Assignment) bool {
			return a.MoveTarget != 0
		})
	})
}

// TestFailover verifies that a partitioned node fails over to its in-sync replica rather than to a dropped replica. The
// node must then learn that it was superseded, and be able to rejoin as a new incarnation.
func TestFailover(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	g.autoCommitMoves()
	g.waitAll("shards", func(n *node) bool { return n.ShardCount() == 4 })
	g.pauseMoves()
	lost, candidate, other := g.nodes[2], g.nodes[1], g.nodes[0]
	g.addReplica(lost, other)
	if _, err := lost.DropReplica(testContext(t), other.asReplica(), DropOptions{Idle: true}); !errors.Is(err,
		catalog.ReplicaInUse) {
		t.Error("dropping a replica that holds shards as idle:", err)
	}
	if _, err := lost.DropReplica(testContext(t), other.asReplica(), DropOptions{Forget: true}); err != nil {
		t.Fatal(err)
	}
	g.addReplica(lost, candidate)
	if _, err := lost.AddReplica(testContext(t), candidate.asReplica(), nil); err != nil {
		t.Error("repeated AddReplica:", err)
	}
	before := lost.Topology().LocalMember()
	g.partition(lost, true)
	failedOver := func(n *node) bool {
		topo := n.Topology()
		return topo.ShardCount(before.Number) == 0 && topo.ShardCount(candidate.Topology().Self) == 8
	}
	g.wait("the failover", func() bool { return failedOver(candidate) && failedOver(other) })
	topo := candidate.Topology()
	if want := (topology.PreviousIncarnation{
		IncarnationID: before.IncarnationID, Member: topo.Self, SourceIncarnation: before.IncarnationID,
	}); !slices.Contains(topo.PreviousIncarnations, want) ||
		topo.Member(before.Number).State != topology.Down {
		t.Errorf("after the failover: previous incarnations %+v, members %+v", topo.PreviousIncarnations, topo.Members)
	}
	if lost.isSuperseded() {
		t.Error("the node is superseded before the partition has healed")
	}
	g.partition(lost, false)
	g.wait("the partitioned node to be superseded", lost.isSuperseded)
	if _, err := lost.DropReplica(testContext(t), candidate.asReplica(), DropOptions{}); !errors.Is(err,
		errIncarnationEnded) {
		t.Error("DropReplica on a superseded incarnation:", err)
	}
	o := g.restartOptions(lost, false)
	o.GossipPort, o.ActorPort = freePort(t), freePort(t)
	n := g.start(o)
	if after := n.Topology().LocalMember(); after.Number != before.Number ||
		after.IncarnationID == before.IncarnationID ||
		n.ShardCount() != 0 {
		t.Errorf("member is %+v, was %+v", after, before)
	}
	g.waitOneCluster(3)
	g.waitAll("a lease", (*node).serves)
}

// TestFailoverPrecedesRejoin verifies that a restarted member rejoins only after its replica has been promoted, and
// keeps its outdated data.
func TestFailoverPrecedesRejoin(t *testing.T) {
	slowtest.Skip(t)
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
	g.wait("the shards to reach the disk", func() bool { return len(disk.StoredShards()) == 6 })
	n = g.start(g.restartOptions(n, true))
	topo := n.Topology()
	if topo.ShardCount(topo.Self) != 0 || topo.ShardCount(g.nodes[0].Topology().Self) != 12 ||
		disk.movedAside > 0 {
		t.Errorf("%+v\n%s", topo.Assignments, n.log.text.String())
	}
}

// TestPartitionedNodeFailsOver verifies that a partitioned node cannot drop its replica, which is promoted instead.
func TestPartitionedNodeFailsOver(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	n, replica := g.nodes[1], g.nodes[2]
	number, refused := n.Topology().Self, false
	g.wait("the failover", func() bool {
		// On a slow machine the leader may have changed or missed heartbeats, in which case the leader allows the drop.
		// A request can also time out during an election.
		switch _, err := n.DropReplica(testContext(t), replica.asReplica(), DropOptions{Partitioned: true}); {
		case errors.Is(err, catalog.ReplicaRequired):
			refused = true
		case err == nil || errors.Is(err, errIncarnationEnded) || errors.Is(err, context.DeadlineExceeded):
			_, _ = n.AddReplica(testContext(t), replica.asReplica(), n.shards())
		default:
			t.Fatal(err)
		}
		return replica.Topology().Member(number).Incarnation == 0
	})
	if !refused {
		t.Error("the partitioned node was allowed to continue alone")
	}
	g.wait("the node to be superseded", n.isSuperseded)
}

// TestRemoveWaitsForStoppingReplica verifies that a node cannot be removed while its only replica is shutting down,
// because the removal would lose the node's data.
func TestRemoveWaitsForStoppingReplica(t *testing.T) {
	slowtest.BeforeMerge(t)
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
	g.wait("the node to be marked down", func() bool { return other.Topology().Member(number).State == topology.Down })
	if err := other.Remove(testContext(t), number); !errors.Is(err, catalog.ReplicaUnavailable) {
		t.Errorf("got %v, and shards %v were lost", err, lostShards(other.Topology()))
	}
}
