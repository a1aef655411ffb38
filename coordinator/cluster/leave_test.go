package cluster

import (
	"bytes"
	"errors"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// autoCommitMoves commits every move as soon as it starts, as if the data had been transferred instantly.
func (g *group) autoCommitMoves() {
	done := make(chan struct{})
	var wg sync.WaitGroup
	g.t.Cleanup(wg.Wait)
	g.t.Cleanup(func() { close(done) })
	nodes := slices.Clone(g.nodes)
	for _, n := range nodes {
		wg.Go(func() {
			for {
				topo := n.Topology()
				for i, a := range topo.Assignments {
					if a.MoveTarget != 0 && a.Primary == topo.Self {
						commitMove(testContext(g.t), n, topo, i, nodes)
					}
				}
				select {
				case <-done:
					return
				case <-n.tasks.ctx.Done():
					return
				case <-time.After(20 * time.Millisecond):
				}
			}
		})
	}
}

// TestLeave verifies that a leaving node hands off its shards, its vote and the leadership, and is then removed.
func TestLeave(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	g.autoCommitMoves()
	n := g.nodes[0] // This node has all of the shards.
	if n.ShardCount() == 0 {
		t.Fatal("the first node has no shards")
	}
	if got, err := n.Leave(testContext(t), false, func() {}); got != Left || err != nil {
		t.Fatalf("Leave returned %v, %v", got, err)
	}
	n.stop()
	g.waitOneCluster(2)
	g.waitVoters(1)
	for _, n := range g.runningNodes() {
		for i, a := range n.Topology().Assignments {
			if a.Primary == 1 || a.LostAt != 0 {
				t.Errorf("shard %d: %+v", i, a)
			}
		}
		g.wait("gossip to report the departure", func() bool {
			m, ok := n.net.nodes.lookup(g.nodes[0].self.id.ID)
			return ok && m.Status == membership.Left
		})
	}
	g.waitAll("a lease", (*node).serves)
	g.start(g.restartOptions(n, false)) // The node can join again.
	g.waitOneCluster(3)
}

func TestLastNodeCannotLeave(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	if got, err := g.bootstrap().Leave(testContext(t), false, func() {}); got != NoSuccessor || err != nil {
		t.Errorf("Leave on the only node returned %v, %v", got, err)
	}
}

// TestAllLeave verifies that nodes that leave at the same time do not wait for each other.
func TestAllLeave(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	g.autoCommitMoves()
	var wg sync.WaitGroup
	for _, n := range g.nodes {
		wg.Go(func() {
			if got, err := n.Leave(testContext(t), false, func() {}); err != nil || got == ShardsRetained {
				t.Errorf("%s: Leave returned %v, %v", n.opts.Name, got, err)
			}
			n.Stop()
		})
	}
	wg.Wait()
}

// TestLeaveWithoutQuorum verifies that Leave gives up when too many nodes have crashed.
func TestLeaveWithoutQuorum(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	g.nodes[1].stop()
	g.nodes[2].stop()
	if _, err := g.nodes[0].Leave(testContext(t), false, func() {}); !errors.Is(err, catalog.ErrNoLeader) {
		t.Errorf("Leave returned %v", err)
	}
}

// TestDrain verifies that a member drained by another node keeps serving its clients, and is removed once it stops.
func TestDrain(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.autoCommitMoves()
	if err := g.nodes[2].Drain(testContext(t), false, 1); err != nil {
		t.Fatal(err)
	}
	g.waitAll("the drain to finish", func(n *node) bool {
		topo := n.Topology()
		return topo.ShardCount(1) == 0 && topo.Member(1).State == topology.Leaving && !slices.Contains(topo.Voters, 1)
	})
	if !g.nodes[0].serves() {
		t.Error("the drained node has stopped serving its clients")
	}
	g.nodes[0].stop()
	g.waitAll("the drained node to be removed", func(n *node) bool { return len(n.Topology().Members) == 2 })
}

// TestRemove verifies that a member can be removed only while it is down.
func TestRemove(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	operator := g.nodes[2]
	if err := operator.Remove(testContext(t), 1); !errors.Is(err, catalog.NotDown) {
		t.Fatalf("removing a member that is up: %v", err)
	}
	before := g.nodes[0].self.id
	g.nodes[0].stop()
	g.wait("the Down state", func() bool { return operator.Topology().Member(1).State == topology.Down })
	g.wait("the node to be removed", func() bool { // The other members may briefly appear down during an election.
		err := operator.Remove(testContext(t), 1)
		if err != nil && !errors.Is(err, catalog.NoEligibleMember) {
			t.Fatal(err)
		}
		return err == nil
	})
	g.waitAll("new primaries", func(n *node) bool {
		topo := n.Topology()
		return len(topo.Members) == 2 && topo.ShardCount(1) == 0 && topo.Assignments[0].LostAt != 0
	})
	g.waitAll("the node to leave the raft group", func(n *node) bool {
		return !n.store.raftStatus().Conf.Contains(before.RaftID)
	})
	if err := operator.Remove(testContext(t), 1); err == nil {
		t.Error("a member was removed twice")
	}
}

// TestRemovedNodeRejoins removes a diskless node during a partition. The node must rejoin by itself as a new member.
func TestRemovedNodeRejoins(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	partitioned := g.nodes[0]
	if g.leader() == partitioned {
		partitioned = g.nodes[1]
	}
	number := partitioned.Topology().Self
	g.partition(partitioned, true)
	for _, n := range g.nodes {
		if n != partitioned {
			g.wait("the Down state", func() bool { return n.Topology().Member(number).State == topology.Down })
		}
	}
	g.wait("the partitioned node to lose its leader", func() bool { return partitioned.raft.status().Leader == 0 })
	g.wait("the node to be removed", func() bool { return g.leader().Remove(testContext(t), number) == nil })
	g.wait("the node to leave the raft group", func() bool {
		return !g.leader().store.raftStatus().Conf.Contains(partitioned.self.id.RaftID)
	})
	g.partition(partitioned, false)
	g.waitOneCluster(3)
	g.waitAll("a lease", (*node).serves)
}

// panickyReporter panics when a leaveActor first asks it for the progress of moves.
type panickyReporter struct {
	Reporter
	panicked atomic.Bool
}

func (r *panickyReporter) MoveProgress() []Move {
	if bytes.Contains(debug.Stack(), []byte("leaveActor")) && !r.panicked.Swap(true) {
		panic("injected")
	}
	return nil
}

func TestLeaveSurvivesPanic(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 2)
	g.autoCommitMoves()
	n := g.nodes[1]
	reporter, drained := &panickyReporter{Reporter: n}, false
	n.self.serving.Store(&servingNode{recorder{n}, reporter})
	if got, err := n.Leave(testContext(t), false, func() { drained = true }); got != Left || err != nil {
		t.Fatalf("Leave returned %v, %v", got, err)
	}
	if !reporter.panicked.Load() || !drained {
		t.Errorf("panicked: %t, clients drained: %t", reporter.panicked.Load(), drained)
	}
}
