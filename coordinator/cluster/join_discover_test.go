package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
)

func TestBootstrapAlone(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	n := g.bootstrap()
	topo := n.Topology()
	if len(topo.Members) != 1 || topo.Self != 1 || topo.Leader != 1 || len(topo.Voters) != 1 || topo.Shards() != 12 ||
		topo.ClusterName != g.name {
		t.Fatalf("unexpected topology: %+v", topo)
	}
	if !n.serves() {
		t.Error("the node has no lease")
	}
	n.mu.Lock()
	applied := len(n.epochs)
	n.mu.Unlock()
	if applied == 0 {
		t.Error("Run did not deliver a topology")
	}
}

// expectOptions returns options for the given number of nodes. The nodes know each other's addresses, and bootstrap a
// cluster once expect of them are up.
func (g *group) expectOptions(nodes, expect int) []Options {
	var opts []Options
	var join []string
	for i := range nodes {
		o := g.options()
		o.Name, o.Expect = fmt.Sprint("n", i+1), expect
		opts, join = append(opts, o), append(join, gossipAddr(o))
	}
	for i := range opts {
		opts[i].Join = join
	}
	return opts
}

func (g *group) waitOneCluster(members int) {
	g.t.Helper()
	id := g.nodes[0].Topology().ClusterID
	g.waitAll(fmt.Sprint("one cluster of ", members), func(n *node) bool {
		topo := n.Topology()
		return topo.ClusterID == id && len(topo.Members) == members
	})
}

// TestExpectThree verifies that three nodes started together form one cluster.
func TestExpectThree(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	g.startTogether(g.expectOptions(3, 3)...)
	g.waitOneCluster(3)
	g.waitVoters(3)
}

// TestMoreNodesThanExpected starts more nodes than --bootstrap-expect requires, each initially seeing a different
// subset. They must form a single cluster.
func TestMoreNodesThanExpected(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	opts := g.expectOptions(5, 3)
	for i := range opts { // Each node knows itself and the next two.
		opts[i].Join = []string{gossipAddr(opts[i]), gossipAddr(opts[(i+1)%5]), gossipAddr(opts[(i+2)%5])}
	}
	g.startTogether(opts...)
	g.waitOneCluster(5)
	g.waitVoters(5)
}

// bootInBackground starts nodes concurrently. The channel receives each node once its start has ended.
func bootInBackground(t *testing.T, nodes []*node) <-chan *node {
	started := make(chan *node, len(nodes))
	for _, n := range nodes {
		go func() {
			if err := n.boot(testContext(t)); err != nil {
				t.Errorf("%s: %v", n.opts.Name, err)
			}
			started <- n
		}()
	}
	return started
}

// TestOnlyFoundersBootstrap verifies that nodes that are added during an outage do not create a second cluster.
func TestOnlyFoundersBootstrap(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	opts := g.expectOptions(3, 1)
	for i := range opts {
		opts[i].Founders = []string{"n3"}
	}
	added := []*node{newNode(opts[0]), newNode(opts[1])}
	started := bootInBackground(t, added)
	for _, n := range added {
		g.wait("a progress message", func() bool { return n.log.contains("a new cluster needs 1 of the nodes n3") })
	}
	g.start(opts[2])
	for range added {
		g.add(<-started)
	}
	g.waitOneCluster(3)
}

// gatedNetwork delays every outgoing connection until open is closed.
type gatedNetwork struct {
	network.Network
	open chan struct{}
}

func (n gatedNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	<-n.open
	return n.Network.Dial(context.WithoutCancel(ctx), address)
}

// TestFounderTriesAllSeedsFirst verifies that a founder waits for a slow seed and joins the seed's cluster, instead of
// bootstrapping a second cluster.
func TestFounderTriesAllSeedsFirst(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 1)
	o, open := g.joiner(), make(chan struct{})
	o.Expect, o.Network = 1, gatedNetwork{o.Network, open}
	founder := newNode(o)
	started := bootInBackground(t, []*node{founder})
	g.wait("the node to wait or start", func() bool { return founder.log.contains("contacting") || len(started) > 0 })
	close(open)
	g.add(<-started)
	if founder.Topology().ClusterID != g.nodes[0].Topology().ClusterID {
		t.Error("the node has created a second cluster")
	}
}

// TestSecondClusterIsNoticed verifies that two clusters with one name notice each other after both have formed.
func TestSecondClusterIsNoticed(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	opts := g.expectOptions(2, 1)
	opts[1].Join = opts[1].Join[1:] // The second node does not know the first, and forms a cluster of its own.
	first := g.start(opts[0])
	if other := first.SecondCluster(); other != "" {
		t.Fatalf("a single cluster reports the second cluster %q", other)
	}
	second := g.start(opts[1])
	g.wait("both clusters to notice", func() bool {
		return strings.HasPrefix(first.SecondCluster(), "n2 at ") && strings.HasPrefix(second.SecondCluster(), "n1 at ")
	})
}

// TestExpectWaits verifies that no node bootstraps until enough are up, and that waiting nodes report their progress.
func TestExpectWaits(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	opts := g.expectOptions(3, 3)
	early := []*node{newNode(opts[1]), newNode(opts[2])}
	started := bootInBackground(t, early)
	for _, n := range early {
		g.wait("a progress message", func() bool { return n.log.contains("found 2 of 3 expected nodes (n2, n3)") })
	}
	if len(started) > 0 {
		t.Fatal("two of three nodes formed a cluster")
	}
	g.start(opts[0])
	for range 2 {
		g.add(<-started)
	}
	if t.Failed() {
		t.FailNow()
	}
	g.waitOneCluster(3)
}

// TestVotersFollowMembers verifies that the number of voters grows from one to three to five with the cluster.
func TestVotersFollowMembers(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 2)
	g.waitVoters(1)
	g.start(g.joiner())
	g.waitVoters(3)
	g.startTogether(g.joinerAt(3), g.joinerAt(4))
	g.waitVoters(5)
	g.start(g.joiner())
	g.waitOneCluster(6)
	g.waitVoters(5)
}

// joinerAt returns the options for a joining node with index i. Unlike joiner, it gives distinct names to nodes that
// start at the same time.
func (g *group) joinerAt(i int) Options {
	o := g.joiner()
	o.Name, o.ClientPort = fmt.Sprint("n", i+1), 6000+i
	return o
}

// TestDiscover verifies that nodes on one machine find each other without --join.
func TestDiscover(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	base := freePortRange(t)
	var opts []Options
	for i := range 3 {
		o := g.options()
		o.Name, o.GossipPort, o.basePort = fmt.Sprint("n", i+1), 0, base
		opts = append(opts, o)
	}
	g.startTogether(opts...)
	g.waitOneCluster(3)
}

// TestOtherCluster verifies that a node with a different cluster name or ID is refused with a clear message.
func TestOtherCluster(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	g.bootstrap()
	o := g.joiner()
	o.Cluster = "another"
	_, err := boot(testContext(t), t, o)
	if err == nil || !strings.Contains(err.Error(), "clusters cannot be merged") ||
		!strings.Contains(err.Error(), `"another"`) {
		t.Errorf("different cluster name: %v", err)
	}

	other := newGroup(t)
	o = other.options()
	o.Name, o.Dir, o.Join, o.Expect = "m1", t.TempDir(), []string{gossipAddr(o)}, 1
	m := other.start(o)
	m.stop()
	o.Join = []string{gossipAddr(g.nodes[0].opts)}
	if _, err := boot(testContext(t), t, o); err == nil ||
		!strings.Contains(err.Error(), "different cluster than the nodes in --join") {
		t.Errorf("--dir from a different cluster than --join: %v", err)
	}
	if len(g.nodes[0].Topology().Members) != 1 {
		t.Error("two clusters were merged")
	}
	o.Name, o.Cluster = "m1", "renamed"
	if _, err := boot(testContext(t), t, o); err == nil || !strings.Contains(err.Error(), "use --cluster") {
		t.Errorf("--dir from a cluster with a different name: %v", err)
	}
}

// TestStartCanBeCancelled verifies that Start returns promptly when it is cancelled while waiting for other nodes.
func TestStartCanBeCancelled(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections but never responds
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	base := freePortRange(t)
	for name, change := range map[string]func(*Options){
		"closed port":           func(o *Options) { o.Join = []string{"127.0.0.1:9"} },
		"unresponsive listener": func(o *Options) { o.Join = []string{silent.Addr().String()} },
		"too few nodes":         func(o *Options) { o.Join, o.Expect = []string{gossipAddr(*o)}, 3 },
		"local discovery": func(o *Options) {
			l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", base)) // The port is taken, but not by a node.
			if err != nil {
				t.Error(err)
				return
			}
			t.Cleanup(func() { l.Close() })
			o.GossipPort, o.basePort = 0, base
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := g.options()
			change(&o)
			ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
			defer cancel()
			ended := make(chan error, 1)
			go func() {
				_, err := boot(ctx, t, o)
				ended <- err
			}()
			select {
			case err := <-ended:
				if !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("Start returned %v", err)
				}
			case <-time.After(testTimeout):
				t.Fatal("Start did not return")
			}
		})
	}
}

// TestStartFails verifies that startup errors tell the operator what to do.
func TestStartFails(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := newGroup(t)
	n := g.options()
	n.Dir, n.Join, n.Expect = t.TempDir(), []string{gossipAddr(n)}, 1
	g.start(n)
	for _, c := range []struct {
		want   string
		change func(*Options)
	}{
		{"choose another with --actor-port", func(o *Options) { o.ActorPort = n.ActorPort }},
		{"choose another with --gossip-port", func(o *Options) { o.GossipPort = n.GossipPort }},
		{"give each node its own", func(o *Options) { o.Dir = n.Dir }},
		{"--bootstrap-expect requires --join", func(o *Options) { o.Join, o.Expect = nil, 2 }},
		{"1 to 1023 nodes", func(o *Options) { o.Expect = topology.MaxMembers + 1 }},
		{"0 shards", func(o *Options) { o.Slots = &topology.Slots{} }},
	} {
		o := g.joiner()
		c.change(&o)
		if n, err := boot(testContext(t), t, o); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("want %q, got %v", c.want, err)
			if err == nil {
				n.Stop()
			}
		}
	}
}

// TestDuplicateName verifies that a second node with the same name is refused while the first responds, and can replace
// the first after it stops.
func TestDuplicateName(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 2)
	for i, n := range g.nodes {
		for _, o := range []Options{g.joiner(), g.withDir(g.joiner())} {
			o.Name, o.Join = n.opts.Name, []string{gossipAddr(g.nodes[1-i].opts)}
			second := newNode(o)
			if err := second.boot(testContext(t)); err == nil ||
				!strings.Contains(err.Error(), "node "+o.Name+" is already running at 127.0.0.1:600") {
				t.Fatalf("second node with the same name: %v", err)
			}
			if !n.serves() || n.Topology().LocalMember().Incarnation != n.self.incarnation {
				t.Error("the first node was replaced")
			}
		}
	}
	g.waitOneCluster(2)
	n := g.nodes[1]
	o := g.withDir(g.joiner())
	o.Name = n.opts.Name
	n.stop()
	second, ctx := newNode(o), testContext(t)
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- second.boot(ctx) }()
	g.wait("a message about the unresponsive node", func() bool {
		return second.log.contains("troupe cluster remove n2")
	})
	cancel()
	<-ended
	o.Dir = ""
	if n := g.start(o); n.Topology().Self != 2 {
		t.Errorf("the node did not replace its predecessor, and got member number %d", n.Topology().Self)
	}
}

func TestUnresponsiveSeedSuggestsGossipPort(t *testing.T) {
	var d discovery
	for err, want := range map[error]bool{membership.ErrNoResponse: true, membership.ErrNoNode: false} {
		if text := d.seedProgress(nil, errors.Join(err)); strings.Contains(text, "gossip port") != want {
			t.Errorf("%v: %s", err, text)
		}
	}
}
