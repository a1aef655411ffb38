package cluster

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// withDir adds a directory to o.
func (g *group) withDir(o Options) Options {
	o.Dir = g.t.TempDir()
	return o
}

// restartOptions stops a node and returns the options for restarting it, on new ports if newPorts is set. If other
// nodes are up, the node will join them instead of bootstrapping.
func (g *group) restartOptions(n *node, newPorts bool) Options {
	n.stop()
	o := n.opts
	if up := g.runningNodes(); len(up) > 0 {
		o.Join, o.Expect = []string{gossipAddr(up[0].opts)}, 0
	}
	if newPorts {
		o.GossipPort, o.ActorPort = freePort(g.t), freePort(g.t)
	}
	return o
}

// reboot simulates a reboot by deleting the node's incarnation file, so that the node cannot prove that its previous
// incarnation has ended.
func (g *group) reboot(o Options) {
	if err := os.Remove(filepath.Join(o.Dir, incarnationFile)); err != nil {
		g.t.Fatal(err)
	}
}

// TestRestartWithDirectory verifies that a node keeps its node ID, its Raft ID and the catalog across a restart.
func TestRestartWithDirectory(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	o := g.withDir(g.options())
	o.Join, o.Expect = []string{gossipAddr(o)}, 1
	n := g.start(o)
	if err := n.SetSettings(testContext(t), "maxmemory", "7"); err != nil {
		t.Fatal(err)
	}
	originalID, before := n.self.id, n.Topology()
	for i := range 2 {
		o := g.restartOptions(n, true)
		if i == 1 { // As the only voter, the node knows that no other leader can have renewed its old lease.
			g.reboot(o)
		}
		n = g.start(o)
		after := n.Topology()
		if !reflect.DeepEqual(n.self.id, originalID) || after.ClusterID != before.ClusterID ||
			after.Epoch <= before.Epoch {
			t.Fatalf("identity is %+v, was %+v; epoch is %d, was %d", n.self.id, originalID, after.Epoch, before.Epoch)
		}
		if after.LocalMember().Incarnation == before.LocalMember().Incarnation ||
			after.Assignments[0].Epoch <= before.Assignments[0].Epoch {
			t.Error("the catalog did not record the new incarnation")
		}
		if settings := n.appliedSettings(); settings["maxmemory"] != "7" {
			t.Errorf("settings %v", settings)
		}
		before = after
	}
}

// TestRestartAllOnSwappedPorts simulates a power failure after which every node restarts on another node's old ports.
func TestRestartAllOnSwappedPorts(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	opts := g.expectOptions(3, 3)
	for i := range opts {
		opts[i] = g.withDir(opts[i])
	}
	g.startTogether(opts...)
	g.waitVoters(3)
	g.pauseMoves()
	for i, n := range g.nodes { // Each node will wait for a failover to a replica whose incarnation has also ended.
		g.addReplica(n, g.nodes[(i+1)%3])
	}
	id := g.nodes[0].Topology().ClusterID
	for _, n := range g.nodes {
		n.stop()
	}
	old := g.nodes
	g.nodes = nil
	for i := range opts { // Each node takes the next node's ports.
		next := old[(i+1)%3].opts
		opts[i].GossipPort, opts[i].ActorPort = next.GossipPort, next.ActorPort
		opts[i].Expect = 0
		g.reboot(opts[i])
	}
	g.startTogether(opts...)
	g.waitOneCluster(3)
	g.waitVoters(3)
	g.waitAll("a lease", (*node).serves)
	if got := g.nodes[0].Topology().ClusterID; got != id {
		t.Errorf("cluster ID is %s, was %s", got, id)
	}
}

// TestRestartWithoutDirectory verifies that a node that restarts under the same name remains the same member, but gets
// a new Raft ID. The old Raft ID must be removed from the group.
func TestRestartWithoutDirectory(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	n := g.nodes[2]
	before, number := n.self.id, n.Topology().Self
	o := g.restartOptions(n, true)
	n = g.start(o)
	if n.self.id.ID != before.ID || n.self.id.RaftID == before.RaftID || n.Topology().Self != number {
		t.Errorf("identity is %+v, was %+v; number is %d, was %d", n.self.id, before, n.Topology().Self, number)
	}
	g.waitOneCluster(3)
	g.awaitReplacement(before, n.self.id)
}

// awaitReplacement waits until a new Raft ID has replaced an old one in a group of three voters.
func (g *group) awaitReplacement(old, current identity) {
	g.t.Helper()
	g.waitAll("the new raft ID to replace the old one", func(m *node) bool {
		conf := m.store.raftStatus().Conf
		return !conf.Contains(old.RaftID) && conf.IsVoter(current.RaftID) && len(conf.Voters) == 3
	})
}

// TestLostLog verifies that a node gets a new Raft ID if its Raft log is lost, and does not reuse the log if its
// identity file is lost.
func TestLostLog(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 2)
	o := g.withDir(g.joiner())
	n := g.start(o)
	g.waitVoters(3)
	before := n.self.id
	n.stop()
	if err := os.RemoveAll(filepath.Join(o.Dir, catalogDir)); err != nil {
		t.Fatal(err)
	}
	n = g.start(g.restartOptions(n, false))
	if n.self.id.ID != before.ID || n.self.id.RaftID == before.RaftID {
		t.Errorf("identity is %+v, was %+v", n.self.id, before)
	}
	g.awaitReplacement(before, n.self.id)
	before = n.self.id
	n.stop()
	if err := os.Remove(filepath.Join(o.Dir, identityFile)); err != nil {
		t.Fatal(err)
	}
	o.Name = "n3b" // The old name belongs to a different node, which is down.
	n = g.start(o)
	if n.self.id.ID == before.ID || n.self.id.RaftID == before.RaftID {
		t.Errorf("identity is %+v, was %+v", n.self.id, before)
	}
	g.waitOneCluster(4)
}

// TestInterruptedBootstrap stops a node after it has created a Raft group but before it has bootstrapped a cluster. The
// node must be able to join another cluster.
func TestInterruptedBootstrap(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	g.bootstrap()
	o := g.withDir(g.joiner())
	id, dir, err := openNodeDir(&o)
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(&o, &localNode{id: id, dir: dir})
	if err := c.raft.start(true); err != nil {
		t.Fatal(err)
	}
	c.raft.runner().Stop()
	if err := dir.close(); err != nil {
		t.Fatal(err)
	}
	n := g.start(o)
	if n.self.id.ID != id.ID || n.self.id.RaftID == id.RaftID {
		t.Errorf("identity is %+v, was %+v", n.self.id, id)
	}
	g.waitOneCluster(2)
}

// TestLostData verifies that the catalog records when data was lost and how much, and that every node logs it.
func TestLostData(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	n := g.nodes[0]
	n.mu.Lock()
	for i := range 12 {
		n.loads = append(n.loads, catalog.ShardLoad{Shard: i, Keys: int64(100 + i)})
	}
	n.mu.Unlock()
	g.waitAll("reported keys", func(m *node) bool {
		r, complete := m.Report(testContext(t))
		return complete && len(r.Keys) == 12 && r.Keys[11] == 111
	})
	// The leader is the node that will stop, so wait until the other voters have the counts too.
	for _, m := range g.nodes[1:] {
		g.wait("the key counts to reach the voters", func() bool {
			r := m.reports.leaderReport()
			return r.Keys[11] == 111
		})
	}
	g.start(g.restartOptions(n, false))
	allLost := func(topo *topology.Topology, lost bool) bool {
		return slices.IndexFunc(topo.Assignments, func(p topology.Assignment) bool {
			return (p.LostKeys > 0 && p.LostAt > 0) != lost
		}) < 0
	}
	g.waitAll("the loss", func(m *node) bool { return allLost(m.Topology(), true) })
	for _, m := range g.runningNodes() {
		g.wait("a message about the loss", func() bool {
			return m.log.contains("data lost") && m.log.contains("keys=1266")
		})
	}
}

// TestLostDataAfterFullRestart verifies that the key counts saved in a node's directory are used when all nodes stop at
// once.
func TestLostDataAfterFullRestart(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	o := g.withDir(g.options())
	o.Join, o.Expect = []string{gossipAddr(o)}, 1
	n := g.start(o)
	n.mu.Lock()
	n.loads = []catalog.ShardLoad{{Shard: 2, Keys: 77}}
	n.mu.Unlock()
	name := filepath.Join(o.Dir, keysFile)
	g.wait("the key counts to be saved", func() bool {
		return slices.Contains(n.self.dir.readKeys(), catalog.KeyCount{Shard: 2, Keys: 77})
	})
	n = g.start(g.restartOptions(n, false))
	if p := n.Topology().Assignments[2]; p.LostKeys != 77 || p.LostAt == 0 {
		t.Errorf("the loss of 77 keys was not recorded: %+v", p)
	}
	n.stop()
	outOfRange := &troupev1.KeyCounts{Shards: []*troupev1.CatalogKeys{{Shard: 1<<32 - 1}, {Shard: 99999}}}
	for _, b := range [][]byte{[]byte("[{"), troupev1.Encode(outOfRange)} {
		if err := os.WriteFile(name, b, 0o600); err != nil {
			t.Fatal(err)
		}
		n = g.start(n.opts)
		n.stop()
	}
}

// TestNewClusterOnlyWhenAllStateIsLost restarts two of three nodes without state. They must wait for the third, which
// still knows the cluster. They may bootstrap a new cluster only after the third has lost its state too.
func TestNewClusterOnlyWhenAllStateIsLost(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	opts := g.expectOptions(3, 3)
	g.startTogether(opts...)
	g.waitVoters(3)
	before := g.nodes[0].Topology().ClusterID
	for _, n := range g.nodes[:2] {
		n.stop()
	}
	early, started := []*node{newNode(opts[0]), newNode(opts[1])}, make(chan error, 2)
	for _, n := range early {
		go func() { started <- n.boot(testContext(t)) }()
	}
	for _, n := range early {
		g.wait("a message about the missing leader", func() bool { return n.log.contains("no leader") })
	}
	if len(started) > 0 {
		t.Fatal("a new cluster was bootstrapped while the third node still knew the old one")
	}
	g.nodes[2].stop()
	g.nodes = nil
	g.start(opts[2])
	for _, n := range early {
		if err := <-started; err != nil {
			t.Fatalf("%v\n%s\n%s", err, early[0].log.text.String(), early[1].log.text.String())
		}
		g.add(n)
	}
	g.waitOneCluster(3)
	if got := g.nodes[0].Topology().ClusterID; got == before {
		t.Error("the cluster ID did not change")
	}
}

// TestRecoverFromOnlyLog restarts all nodes when only one has kept its Raft log, so the old cluster can never elect a
// leader. That node must suggest a recovery, after which all nodes form one cluster.
func TestRecoverFromOnlyLog(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	opts := g.expectOptions(3, 3)
	opts[0] = g.withDir(opts[0])
	g.startTogether(opts...)
	g.waitVoters(3)
	for _, n := range g.nodes {
		n.stop()
	}
	ended := make(chan error, 3)
	var restarted []*node
	for _, o := range opts {
		n := newNode(o)
		restarted = append(restarted, n)
		go func() { ended <- n.boot(testContext(t)) }()
	}
	g.wait("instructions in the log", func() bool { return restarted[0].log.contains("troupe cluster recover") })
	if len(ended) > 0 {
		t.Error("a node started before the recovery")
	}
	if err := restarted[0].log.pending.Load().Recover(testContext(t)); err != nil {
		t.Fatal(err)
	}
	for range opts {
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	}
	g.nodes = nil
	for _, n := range restarted {
		g.add(n)
	}
	g.waitOneCluster(3)
}
