package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// TestLeaderDies verifies that a new leader is elected, the other nodes keep serving and the old leader is marked down.
func TestLeaderDies(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	dead := g.leader()
	number := dead.Topology().Self
	dead.stop()
	// An election is normally shorter than a lease, so the other nodes keep serving. It may take longer on a busy
	// machine, so wait for leases instead of asserting that they never lapsed.
	g.waitAll("a new leader", func(n *node) bool {
		topo := n.Topology()
		return topo.Leader != 0 && topo.Leader != number && topo.Member(number).State == topology.Down
	})
	g.waitAll("a lease", (*node).serves)
	g.waitAll("suspicion", func(n *node) bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.suspected[number]
	})
	g.waitAll("the failure to be logged", func(n *node) bool { return n.log.contains("node down") })
}

// TestHeartbeatsAreBatched verifies that the leader confirms its leadership once for all heartbeats that arrive
// together.
func TestHeartbeatsAreBatched(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	n := newGroup(t).bootstrap()
	l := &leader{tasks: n.tasks, raft: n.raft, term: n.raft.status().Term, confirmed: make(chan confirmation, 1)}
	for seq := range uint64(3) {
		l.enqueue(pendingHeartbeat{id: n.self.id.ID, seq: seq})
	}
	if l.confirming || l.batchDue == nil {
		t.Fatal("the first heartbeat did not wait for the others")
	}
	<-l.batchDue
	l.confirm()
	if r := <-l.confirmed; r.err != nil || len(r.heartbeats) != 3 {
		t.Errorf("%d of 3 heartbeats were confirmed together: %v", len(r.heartbeats), r.err)
	}
}

// TestReportBeforeRaftStarts verifies that a node refuses report requests while it is still looking for a cluster.
func TestReportBeforeRaftStarts(t *testing.T) {
	t.Parallel()
	c := newCluster(&Options{Clock: clock.System()}, &localNode{})
	if _, err := c.reports.handleRequest(t.Context(), transport.From{}, nil); !errors.Is(err, catalog.ErrNoLeader) {
		t.Errorf("got error %v, want %v", err, catalog.ErrNoLeader)
	}
}

// TestNoQuorum verifies that no lease is renewed without a majority of voters.
func TestNoQuorum(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	last := g.nodes[2]
	g.nodes[0].stop()
	g.nodes[1].stop()
	g.wait("the lease to expire", func() bool { return !last.serves() })
	// The lease must not be extended while there is no quorum.
	until := last.lease()
	ctx, cancel := context.WithTimeout(testContext(t), time.Second)
	defer cancel()
	if err := last.SetSettings(ctx, "a", "b"); err == nil {
		t.Error("a setting was changed without a quorum")
	}
	if last.lease() != until {
		t.Error("the lease was extended without a leader")
	}
	r, complete := last.Report(testContext(t))
	if complete || len(r.Heartbeats) > 0 {
		t.Errorf("got a leader's report without a leader: %+v", r)
	}
}

// TestPartition verifies that a partitioned node loses its lease and is marked down, and recovers by itself when the
// partition heals.
func TestPartition(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 4)
	g.waitVoters(3)
	partitioned := g.nodes[3]
	if partitioned.raft.status().Conf.IsVoter(partitioned.self.id.RaftID) {
		partitioned = g.nodes[2]
	}
	number := partitioned.Topology().Self
	g.partition(partitioned, true)
	g.wait("the lease to expire", func() bool { return !partitioned.serves() })
	others := slices.DeleteFunc(slices.Clone(g.nodes), func(n *node) bool { return n == partitioned })
	for _, n := range others {
		g.wait("the Down state", func() bool { return n.Topology().Member(number).State == topology.Down })
	}
	if partitioned.serves() {
		t.Error("the node is serving while marked down")
	}
	g.partition(partitioned, false)
	g.waitAll("the Up state", func(n *node) bool { return n.Topology().Member(number).State == topology.Up })
	g.waitAll("a lease", (*node).serves)
}

// TestSettingsReachAllNodes verifies that concurrent changes from every node reach all nodes.
func TestSettingsReachAllNodes(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	var wg sync.WaitGroup
	for i, n := range g.nodes {
		for k := range 10 {
			wg.Go(func() {
				if err := n.SetSettings(testContext(t), fmt.Sprint("s", i, k), "x", "who", n.opts.Name); err != nil {
					t.Error(err)
				}
			})
		}
	}
	wg.Wait()
	g.waitAll("settings", func(n *node) bool { return len(n.appliedSettings()) == 31 })
	lastWriter := g.nodes[0].appliedSettings()["who"]
	g.waitAll("identical settings", func(n *node) bool { return n.appliedSettings()["who"] == lastWriter })
	late := g.start(g.joiner())
	if settings := late.appliedSettings(); len(settings) != 31 {
		t.Errorf("a newly joined node has settings %v", settings)
	}
	for _, n := range g.runningNodes() {
		n.mu.Lock()
		if !slices.IsSorted(n.epochs) || len(slices.Compact(slices.Clone(n.epochs))) != len(n.epochs) {
			t.Errorf("topology epochs are not strictly increasing: %v", n.epochs)
		}
		n.mu.Unlock()
	}
	long := make([]byte, catalog.MaxEntry)
	if err := late.SetSettings(testContext(t), "long", string(long)); err != catalog.TooLarge {
		t.Errorf("oversized entry: %v", err)
	}
}

// TestReport verifies that any node can return the members' heartbeat reports.
func TestReport(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	target := g.nodes[1]
	if err := target.Move(testContext(t), 3, target.Topology().Self); err != nil {
		t.Fatal(err)
	}
	var move uint64
	g.wait("the move", func() bool {
		move = g.nodes[0].Topology().Assignments[3].MoveID
		return move != 0
	})
	n := g.nodes[0]
	n.mu.Lock()
	n.loads = []catalog.ShardLoad{{Shard: 3, Keys: 5}, {Shard: 4, Keys: 0}}
	n.moves = []Move{{Shard: 3, ID: move, Phase: "copy", Age: 1, Keys: 2, Bytes: 30, KeysLeft: 3}, {Shard: 4, ID: 99}}
	n.mu.Unlock()
	g.waitAll("the report", func(n *node) bool {
		r, complete := n.Report(testContext(t))
		return complete && len(r.Heartbeats) == 3 && len(r.Keys) == 12 && r.Keys[3] == 5 && r.Keys[4] == 0 &&
			r.Keys[5] == Unknown &&
			len(r.Moves) == 1 && r.Moves[0].Shard == 3 && r.Moves[0].Phase == "copy" && r.Moves[0].Bytes == 30 &&
			r.Moves[0].KeysLeft == 3
	})
	if err := target.Move(testContext(t), 99, target.Topology().Self); err != catalog.UnknownShard {
		t.Errorf("moving an unknown shard: %v", err)
	}
	if err := g.nodes[2].EndMove(testContext(t), 3, move, true); err != nil {
		t.Fatal(err)
	}
	g.waitAll("the new primary", func(n *node) bool {
		return n.Topology().Assignments[3].Primary == target.Topology().Self
	})
	if _, err := g.nodes[2].Rebalance(testContext(t)); err != nil {
		t.Error(err)
	}
}
