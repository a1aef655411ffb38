package cluster

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// withDisk adds a directory and a disk to o.
func (g *group) withDisk(o Options) Options {
	o = g.withDir(o)
	o.Disk = newFakeDisk()
	return o
}

// newDurableGroup starts a cluster of n nodes with disks, and spreads the shards across them.
func newDurableGroup(t testing.TB, n int) *group {
	t.Helper()
	g := newGroup(t)
	opts := g.expectOptions(n, n)
	for i := range opts {
		opts[i] = g.withDisk(opts[i])
	}
	g.startTogether(opts...)
	g.waitOneCluster(n)
	g.spreadShards()
	return g
}

// spreadShards commits moves until every node has its share of the shards and no shard is moving.
func (g *group) spreadShards() {
	g.t.Helper()
	g.wait("shards on all nodes", func() bool {
		n := g.runningNodes()[0]
		topo, moving := n.Topology(), false
		for i, a := range topo.Assignments {
			if a.MoveTarget != 0 { // There is no real data to transfer.
				moving = true
				commitMove(testContext(g.t), n, topo, i, g.runningNodes())
			}
		}
		return !moving && !slices.ContainsFunc(g.runningNodes(), func(n *node) bool {
			return n.ShardCount() < 12/len(g.runningNodes())
		})
	})
	g.waitAll("identical assignments", func(n *node) bool {
		return slices.Equal(n.Topology().Assignments, g.runningNodes()[0].Topology().Assignments)
	})
}

// lostShards returns the shards that have lost their data.
func lostShards(topo *topology.Topology) (shards []int) {
	for i, a := range topo.Assignments {
		if a.LostAt != 0 {
			shards = append(shards, i)
		}
	}
	return shards
}

// TestFullClusterRestart kills all nodes at once and restarts them one by one. Each must report which nodes it is
// waiting for, and no data may be lost.
func TestFullClusterRestart(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newDurableGroup(t, 3)
	g.waitVoters(3)
	before := g.nodes[0].Topology()
	old := g.nodes
	for _, n := range old {
		n.stop()
	}
	g.nodes = nil
	first := newNode(old[2].opts)
	started := make(chan error, 1)
	go func() { started <- first.boot(testContext(t)) }()
	g.wait("a message about the missing nodes", func() bool { return first.log.contains("are missing: n1 at") })
	second := g.start(old[0].opts)
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	g.add(first)
	g.wait("a message about the third node", func() bool { return second.log.contains("until it restarts from disk") })
	g.start(old[1].opts)
	g.waitOneCluster(3)
	g.waitAll("a lease", (*node).serves)
	after := g.nodes[0].Topology()
	if emptied := lostShards(after); len(emptied) > 0 || after.ClusterID != before.ClusterID {
		t.Errorf("shards %v were lost", emptied)
	}
	for i, current := range after.Assignments {
		if prev := before.Assignments[i]; current.Primary != prev.Primary || current.SinceEpoch != prev.SinceEpoch ||
			current.Epoch <= prev.Epoch {
			t.Errorf("shard %d was %+v, now %+v", i, prev, current)
		}
	}
}

// TestSwitchoverToKilledNode kills a node while a shard is being switched over to it. The node's next incarnation must
// recover the shard from the replica on its disk.
func TestSwitchoverToKilledNode(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	var err error
	for range 3 {
		if err = trySwitchoverToKilledNode(t); err == nil {
			return
		}
	}
	t.Error("in every attempt, the node was marked down before the switchover: ", err)
}

func trySwitchoverToKilledNode(t *testing.T) error {
	g := newDurableGroup(t, 3)
	g.waitVoters(3)
	from := g.leader()
	to := g.nodes[slices.IndexFunc(g.nodes, func(n *node) bool { return n != from })]
	topo, target := from.Topology(), to.Topology().LocalMember()
	shard := slices.IndexFunc(topo.Assignments, func(a topology.Assignment) bool { return a.Primary == topo.Self })
	g.addReplica(from, to)
	to.stop()
	shards := []topology.StoredShard{{Shard: shard, Epoch: topo.Assignments[shard].Epoch}}
	to.opts.Disk.(*fakeDisk).copies = shards
	if _, err := from.Cluster.Switchover(testContext(t), topology.Replica{Member: target.Number,
		IncarnationID: target.IncarnationID}, shards, 100, false); err != nil {
		return err
	}
	if emptied := lostShards(g.start(to.opts).Topology()); len(emptied) > 0 {
		t.Errorf("shards %v were lost", emptied)
	}
	return nil
}

// TestRemovedNodeMovesDataAside removes a node while it is down. On restart the node must move its data aside, log the
// new location and rejoin empty.
func TestRemovedNodeMovesDataAside(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newDurableGroup(t, 3)
	g.waitVoters(3)
	n := g.nodes[2]
	number := n.Topology().Self
	n.stop()
	operator := g.nodes[0]
	g.wait("the Down state", func() bool { return operator.Topology().Member(number).State == topology.Down })
	g.wait("the node to be removed", func() bool { return operator.Remove(testContext(t), number) == nil })
	g.start(g.restartOptions(n, false))
	g.waitOneCluster(3)
	if disk := n.opts.Disk.(*fakeDisk); disk.movedAside != 1 {
		t.Errorf("the data was moved aside %d times, want 1", disk.movedAside)
	}
	if !g.nodes[3].log.contains("dir=aside-1") {
		t.Error("the new location was not logged")
	}
}

// TestDiskMissing verifies that a node refuses to start if its shards are missing from its directory, instead of
// opening them empty.
func TestDiskMissing(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newDurableGroup(t, 2)
	for _, disk := range []Disk{newFakeDisk(), nil} {
		o := g.restartOptions(g.nodes[1], false)
		o.Disk, o.AllowEphemeral = disk, true
		if _, err := boot(testContext(t), t, o); err == nil || !strings.Contains(err.Error(), "restore the data") {
			t.Errorf("Start returned %v", err)
		}
	}
	g.start(g.restartOptions(g.nodes[1], false))
	g.waitOneCluster(2)
	if emptied := lostShards(g.nodes[0].Topology()); len(emptied) > 0 {
		t.Errorf("shards %v were lost", emptied)
	}
}

// TestSequentialShutdown stops the nodes one at a time, so that the last node ends up with all shards. On restart, the
// others must wait for that node instead of bootstrapping a new cluster.
func TestSequentialShutdown(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newDurableGroup(t, 3)
	g.waitVoters(3)
	g.autoCommitMoves()
	before, old := g.nodes[0].Topology(), g.nodes
	for i, n := range old {
		want := Left
		if i == 2 {
			want = ShardsRetained
		}
		if got, err := n.Leave(testContext(t), false, func() {}); got != want || err != nil {
			t.Fatalf("%s: Leave returned %v, %v; want %v", n.opts.Name, got, err, want)
		}
		n.Stop()
	}
	if kept := old[2].opts.Disk.StoredShards(); len(kept) != 12 {
		t.Errorf("the last node has %d shards, want 12", len(kept))
	}
	g.nodes = nil
	early, started := []*node{newNode(old[0].opts), newNode(old[1].opts)}, make(chan error, 2)
	for _, n := range early {
		go func() { started <- n.boot(testContext(t)) }()
	}
	for _, n := range early {
		g.wait("a message about the last node", func() bool { return n.log.contains("n3 at") })
	}
	g.start(old[2].opts)
	for _, n := range early {
		if err := <-started; err != nil {
			t.Fatal(err)
		}
		g.add(n)
	}
	g.waitOneCluster(3)
	after := g.nodes[0].Topology()
	if emptied := lostShards(after); len(emptied) > 0 || after.ClusterID != before.ClusterID {
		t.Errorf("shards %v were lost; cluster ID is %s, was %s", emptied, after.ClusterID, before.ClusterID)
	}
}

// TestSimultaneousShutdown verifies that shards that could not be handed off are still there after a restart.
func TestSimultaneousShutdown(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newDurableGroup(t, 3)
	g.waitVoters(3)
	g.autoCommitMoves()
	old := g.nodes
	var wg sync.WaitGroup
	for _, n := range old {
		wg.Go(func() {
			// Stagger the nodes, so that some moves have started when the last node stops.
			time.Sleep(rand.N(300 * time.Millisecond))
			if got, err := n.Leave(testContext(t), false, func() {}); err != nil || got == NoSuccessor {
				t.Errorf("%s: Leave returned %v, %v", n.opts.Name, got, err)
			}
			n.Stop()
		})
	}
	wg.Wait()
	g.nodes = nil
	var storedBefore []string
	for _, n := range old {
		storedBefore = append(storedBefore, fmt.Sprintf("%s had %v", n.opts.Name, n.opts.Disk.StoredShards()))
	}
	var opts []Options
	for _, n := range old {
		opts = append(opts, n.opts)
	}
	g.startTogether(opts...)
	g.waitOneCluster(3)
	if emptied := lostShards(g.nodes[0].Topology()); len(emptied) > 0 {
		t.Errorf("shards %v were lost, the first being %+v; %q",
			emptied, g.nodes[0].Topology().Assignments[emptied[0]], storedBefore)
	}
}

// TestRemovedWhilePartitioned removes a running node during a partition. The node must keep its data and ask to be
// restarted.
func TestRemovedWhilePartitioned(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newDurableGroup(t, 3)
	g.waitVoters(3)
	partitioned := g.nodes[0]
	if g.leader() == partitioned {
		partitioned = g.nodes[1]
	}
	number, disk := partitioned.Topology().Self, partitioned.opts.Disk.(*fakeDisk)
	g.partition(partitioned, true)
	g.wait("the Down state", func() bool { return g.leader().Topology().Member(number).State == topology.Down })
	g.wait("the node to be removed", func() bool { return g.leader().Remove(testContext(t), number) == nil })
	g.partition(partitioned, false)
	g.wait("instructions in the log", func() bool {
		return partitioned.log.contains("restart it to move its outdated data aside")
	})
	if disk.movedAside > 0 || len(disk.StoredShards()) == 0 {
		t.Errorf("data moved aside %d times, %d shards remain", disk.movedAside, len(disk.StoredShards()))
	}
	g.start(g.restartOptions(partitioned, false))
	g.waitOneCluster(3)
	if disk.movedAside != 1 {
		t.Errorf("data moved aside %d times, want 1", disk.movedAside)
	}
}

// TestLogMissing verifies that a node with data but no catalog log waits for its cluster instead of bootstrapping a new
// one.
func TestLogMissing(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newDurableGroup(t, 2)
	old := g.nodes
	for _, n := range old {
		n.stop()
	}
	voter := 0
	if !old[0].store.raftStatus().Conf.IsVoter(old[0].self.id.RaftID) {
		voter = 1
	}
	lost, other := old[1-voter].opts, old[voter].opts
	if err := os.RemoveAll(filepath.Join(lost.Dir, catalogDir)); err != nil {
		t.Fatal(err)
	}
	g.nodes = nil
	lost.Join, lost.Expect = []string{gossipAddr(lost)}, 1 // These options would let the node bootstrap alone.
	n, started := newNode(lost), make(chan error, 1)
	go func() { started <- n.boot(testContext(t)) }()
	g.wait("a message about the missing log", func() bool { return n.log.contains("no catalog log") })
	g.start(other)
	if err := g.nodes[0].net.gossip.Join([]string{gossipAddr(lost)}); err != nil {
		t.Fatal(err)
	}
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	g.add(n)
	g.waitOneCluster(2)
	if emptied := len(lostShards(n.Topology())); emptied > 0 {
		t.Errorf("%d shards were lost", emptied)
	}
	n.stop()
	if err := os.Remove(filepath.Join(lost.Dir, identityFile)); err != nil {
		t.Fatal(err)
	}
	if _, err := boot(testContext(t), t, lost); err == nil || !strings.Contains(err.Error(), "its identity file") {
		t.Errorf("without an identity file, Start returned %v", err)
	}
}

// TestRecoverAtStart stops all nodes and restarts only a minority of the voters. After a recovery on one of the waiting
// nodes, all restarted nodes must continue with their data.
func TestRecoverAtStart(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newDurableGroup(t, 4)
	g.waitVoters(3)
	before := g.nodes[0].Topology()
	slices.SortFunc(g.nodes, func(a, b *node) int { // Put the non-voter first.
		return slices.Index(before.Voters, a.Topology().Self) - slices.Index(before.Voters, b.Topology().Self)
	})
	survivorNumbers := []topology.MemberNumber{g.nodes[0].Topology().Self, g.nodes[1].Topology().Self}
	survivors := []*node{newNode(g.nodes[0].opts), newNode(g.nodes[1].opts)}
	for _, n := range g.nodes {
		n.stop()
	}
	g.nodes = nil
	started := make(chan error, 2)
	for _, n := range survivors {
		go func() { started <- n.boot(testContext(t)) }()
	}
	for _, n := range survivors {
		g.wait("a message about the missing nodes", func() bool { return n.log.contains("needs 2 of its 3 voters") })
	}
	pending := survivors[0].log.pending.Load()
	g.wait("the other survivor", func() bool { return len(pending.Missing(t.Context()).Nodes) == 2 })
	if err := pending.Recover(testContext(t)); err != nil {
		t.Fatal(err, survivors[0].log.text.String(), survivors[1].log.text.String())
	}
	for range survivors {
		if err := <-started; err != nil {
			t.Fatal(err, survivors[0].log.text.String(), survivors[1].log.text.String())
		}
	}
	g.add(survivors[0])
	g.add(survivors[1])
	g.waitAll("a lease", (*node).serves)
	for i, p := range g.nodes[0].Topology().Assignments {
		if kept := slices.Contains(survivorNumbers, before.Assignments[i].Primary); kept == (p.LostAt != 0) {
			t.Errorf("shard %d was %+v, now %+v", i, before.Assignments[i], p)
		}
	}
	if !slices.ContainsFunc(g.nodes[0].Topology().Losses, isStaleRecovery) {
		t.Error("no loss says that the survivors may be stale")
	}
}

// TestRebuild verifies that a single node with data but no catalog log can be recovered with that data.
func TestRebuild(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	o := g.withDisk(g.options())
	o.Join, o.Expect = []string{gossipAddr(o)}, 1
	n := g.start(o)
	before := n.Topology()
	n.stop()
	g.nodes = nil
	if err := os.RemoveAll(filepath.Join(o.Dir, catalogDir)); err != nil {
		t.Fatal(err)
	}
	n = newNode(o)
	started := make(chan error, 1)
	go func() { started <- n.boot(testContext(t)) }()
	g.wait("instructions in the log", func() bool { return n.log.contains("no catalog log") })
	pending := n.log.pending.Load()
	if m := pending.Missing(t.Context()); m.Shards != 0 || pending.Topology().Assignments[11].Primary != 1 {
		t.Errorf("missing: %+v", m)
	}
	if err := pending.Recover(testContext(t)); err != nil {
		t.Fatal(err)
	}
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	g.add(n)
	after := n.Topology()
	if !after.SameRanges(testSlots) {
		t.Errorf("the shards begin at slots %v, want %v", after.Firsts(), testSlots.Firsts())
	}
	if id, r := n.store.origin(); id != before.ClusterID || r.Count != 1 || after.ClusterID == before.ClusterID {
		t.Errorf("cluster ID is %s, was %s; %d recoveries from origin %s",
			after.ClusterID, before.ClusterID, r.Count, id)
	}
	for i, a := range after.Assignments {
		if !a.Matches(topology.StoredShard{Epoch: before.Assignments[i].Epoch}) ||
			a.Epoch <= before.Assignments[i].Epoch {
			t.Errorf("shard %d was %+v, now %+v", i, before.Assignments[i], a)
		}
	}
	g.start(g.restartOptions(n, false)) // The rebuilt cluster survives a restart.
	g.waitOneCluster(1)
}

// TestLeaveKeepsShardsThatDoNotFit verifies that a leaving node keeps the shards that would exceed the other nodes'
// maxmemory. The node is the leader, so the decision falls to a successor that has not received any loads yet.
func TestLeaveKeepsShardsThatDoNotFit(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	g := newDurableGroup(t, 2)
	g.autoCommitMoves()
	n, other := g.nodes[0], g.nodes[1]
	if topo := n.Topology(); topo.Leader != topo.Self {
		n, other = other, n
	}
	if err := n.SetSettings(testContext(t), "replication-factor", "1"); err != nil {
		t.Fatal(err)
	}
	for _, m := range g.nodes {
		m.mu.Lock()
		m.resources.MaxMemory = 100
		for i, p := range m.Topology().Assignments {
			if p.Primary == m.Topology().Self {
				m.loads = append(m.loads, catalog.ShardLoad{Shard: i, Keys: 1, Load: 15})
			}
		}
		m.mu.Unlock()
	}
	g.wait("reported loads", func() bool {
		r, complete := n.Report(testContext(t))
		return complete && !slices.Contains(r.Keys, Unknown)
	})
	g.wait("no wanted replicas", func() bool { // A member counts as having room for the replicas that it should hold.
		hasReplicas := func(a topology.Assignment) bool { return a.Wanted.Len() > 0 }
		return !slices.ContainsFunc(n.Topology().Assignments, hasReplicas)
	})
	if got, err := n.Leave(testContext(t), false, func() {}); got != ShardsRetained || err != nil {
		t.Errorf("Leave returned %v, %v", got, err)
	}
	if n.ShardCount() == 0 || other.ShardCount() > 100/15 {
		t.Errorf("the other node has %d shards, and the leaving node has %d", other.ShardCount(), n.ShardCount())
	}
}

// A rebuilt catalog must not assign slots to data that lacks them.
func TestShardsInRanges(t *testing.T) {
	disk, ranges := newFakeDisk(), topology.EvenSlots(3)
	ld := &localData{opts: &Options{}, self: &localNode{}}
	ld.opts.Disk = disk
	disk.shards = map[int]topology.StoredShard{
		0: {Shard: 0, Epoch: 2},
		1: {Shard: 1, MoveID: 7}, // The split committed, but the node crashed before it opened the child.
		2: {Shard: 2, MoveID: 8}, // The split aborted, and another one used the number.
		3: {Shard: 3, MoveID: 9}, // The split is undecided.
	}
	disk.otherSlots = []int{2}
	if got, err := ld.shardsInRanges(ranges); err != nil || len(got) != 2 || max(got[0].Shard, got[1].Shard) != 1 {
		t.Errorf("got %+v and %v, want shards 0 and 1", got, err)
	}
	disk.otherSlots = []int{0}
	if _, err := ld.shardsInRanges(ranges); err == nil {
		t.Error("ranges that are older than the data were accepted")
	}
}
