package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

func TestBootstrapAlone(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	n := g.bootstrap()
	d := n.Topology()
	if len(d.Members) != 1 || d.Self != 1 || d.Leader != 1 || len(d.Voters) != 1 || d.Shards() != 12 || d.ClusterName != g.name {
		t.Fatalf("%+v", d)
	}
	if !n.serves() {
		t.Error("it has no lease")
	}
	if len(n.epochs) == 0 {
		t.Error("Run did not hand the directory on")
	}
}

// expecting returns options of nodes that found a cluster once so many of them are
// there, and that know each other's addresses.
func (g *group) expecting(nodes, expect int) []Options {
	var all []Options
	var join []string
	for i := range nodes {
		o := g.options()
		o.Name, o.Expect = fmt.Sprint("n", i+1), expect
		all, join = append(all, o), append(join, gossip(o))
	}
	for i := range all {
		all[i].Join = join
	}
	return all
}

func (g *group) oneCluster(members int) {
	g.t.Helper()
	id := g.nodes[0].Topology().ClusterID
	g.waitAll(fmt.Sprint("one cluster of ", members), func(n *node) bool {
		d := n.Topology()
		return d.ClusterID == id && len(d.Members) == members
	})
}

// TestExpectThree: three nodes that are started at once are one cluster.
func TestExpectThree(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	g.startTogether(g.expecting(3, 3)...)
	g.oneCluster(3)
	g.waitVoters(3)
}

// TestExpectFewerThanCome: also if more come than are expected, and not all of them
// see the same ones first, they are one cluster.
func TestMoreNodesThanExpected(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	all := g.expecting(5, 3)
	for i := range all { // each knows itself and the next two
		all[i].Join = []string{gossip(all[i]), gossip(all[(i+1)%5]), gossip(all[(i+2)%5])}
	}
	g.startTogether(all...)
	g.oneCluster(5)
	g.waitVoters(5)
}

// TestExpectWaits: nobody founds before enough are there, in whatever order they
// come, and people are told what is missing.
func TestExpectWaits(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	all := g.expecting(3, 3)
	started := make(chan *node, 2)
	early := []*node{newNode(all[1]), newNode(all[2])}
	for _, n := range early {
		go func() {
			if err := n.boot(testContext(t)); err != nil {
				t.Errorf("%s: %v", n.o.Name, err)
			}
			started <- n
		}()
	}
	for _, n := range early {
		g.wait("words about what is waited for", func() bool { return n.log.contains("2 of 3 nodes are here (n2, n3)") })
	}
	if len(started) > 0 {
		t.Fatal("two of three nodes are a cluster")
	}
	g.start(all[0])
	for range 2 {
		g.add(<-started)
	}
	if t.Failed() {
		t.FailNow()
	}
	g.oneCluster(3)
}

// TestVotersFollowMembers: the controller makes one, three and five members vote.
func TestVotersFollowMembers(t *testing.T) {
	t.Parallel()
	g := startCluster(t, 2)
	g.waitVoters(1)
	g.start(g.joiner())
	g.waitVoters(3)
	g.startTogether(g.joinerAt(3), g.joinerAt(4))
	g.waitVoters(5)
	g.start(g.joiner())
	g.oneCluster(6)
	g.waitVoters(5)
}

// joinerAt is joiner for several that start at once.
func (g *group) joinerAt(i int) Options {
	o := g.joiner()
	o.Name, o.ClientPort = fmt.Sprint("n", i+1), 6000+i
	return o
}

// TestDiscover: nodes that are told nothing find each other on this machine.
func TestDiscover(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	base := freeSpan()
	var all []Options
	for i := range 3 {
		o := g.options()
		o.Name, o.GossipPort, o.basePort = fmt.Sprint("n", i+1), 0, base
		all = append(all, o)
	}
	g.startTogether(all...)
	g.oneCluster(3)
}

// TestOtherCluster: a node of another cluster, by name or by identity, is refused, and
// told so in words.
func TestOtherCluster(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	g.bootstrap()
	o := g.joiner()
	o.Cluster = "another"
	_, err := boot(testContext(t), t, o)
	if err == nil || !strings.Contains(err.Error(), "two clusters never merge") || !strings.Contains(err.Error(), `"another"`) {
		t.Errorf("another name: %v", err)
	}

	other := newGroup(t)
	o = other.options()
	o.Name, o.Dir, o.Join, o.Expect = "m1", t.TempDir(), []string{gossip(o)}, 1
	m := other.start(o)
	m.stop()
	o.Join = []string{gossip(g.nodes[0].o)}
	if _, err := boot(testContext(t), t, o); err == nil || !strings.Contains(err.Error(), "of another cluster than that at --join") {
		t.Errorf("a directory of another cluster than that to join: %v", err)
	}
	if len(g.nodes[0].Topology().Members) != 1 {
		t.Error("two clusters have merged")
	}
	o.Name, o.Cluster = "m1", "renamed"
	if _, err := boot(testContext(t), t, o); err == nil || !strings.Contains(err.Error(), "is of a node of cluster") {
		t.Errorf("a directory of another cluster: %v", err)
	}
}

// TestStartEndsAtOnce: who waits for others can be told to end, and ends.
func TestStartCanBeCancelled(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // takes connections, says nothing
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	base := freeSpan()
	for name, change := range map[string]func(*Options){
		"nobody":   func(o *Options) { o.Join = []string{"127.0.0.1:9"} },
		"silent":   func(o *Options) { o.Join = []string{silent.Addr().String()} },
		"expected": func(o *Options) { o.Join, o.Expect = []string{gossip(*o)}, 3 },
		"discover": func(o *Options) {
			l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", base)) // neither a node nor free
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
					t.Errorf("it ended with %v", err)
				}
			case <-time.After(deadline):
				t.Fatal("it does not end")
			}
		})
	}
}

// TestStartFails: what is wrong is said with what to do about it.
func TestStartFails(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	n := g.options()
	n.Dir, n.Join, n.Expect = t.TempDir(), []string{gossip(n)}, 1
	g.start(n)
	for _, c := range []struct {
		want   string
		change func(*Options)
	}{
		{"give another one with --actor-port", func(o *Options) { o.ActorPort = n.ActorPort }},
		{"give another one with --gossip-port", func(o *Options) { o.GossipPort = n.GossipPort }},
		{"give each node its own", func(o *Options) { o.Dir = n.Dir }},
		{"--bootstrap-expect needs --join", func(o *Options) { o.Join, o.Expect = nil, 2 }},
		{"1 to 1023 nodes", func(o *Options) { o.Expect = topology.MaxMembers + 1 }},
		{"0 shards", func(o *Options) { o.Shards = 0 }},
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

// TestDouble: a second node of one name is refused as long as the first one answers,
// and takes its place after that.
func TestDuplicateName(t *testing.T) {
	t.Parallel()
	g := startCluster(t, 2)
	for i, n := range g.nodes {
		for _, o := range []Options{g.joiner(), g.withDir(g.joiner())} {
			o.Name, o.Join = n.o.Name, []string{gossip(g.nodes[1-i].o)}
			second := newNode(o)
			if err := second.boot(testContext(t)); err == nil || !strings.Contains(err.Error(), "node "+o.Name+" runs already, at 127.0.0.1:600") {
				t.Fatalf("a second node of one name: %v", err)
			}
			if !n.serves() || n.Topology().LocalMember().Incarnation != n.incarnation {
				t.Error("the first one has lost its place")
			}
		}
	}
	g.oneCluster(2)
	n := g.nodes[1]
	o := g.withDir(g.joiner())
	o.Name = n.o.Name
	n.stop()
	second, ctx := newNode(o), testContext(t)
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- second.boot(ctx) }()
	g.wait("words about the one that is away", func() bool { return second.log.contains("troupe cluster remove n2") })
	cancel()
	<-ended
	o.Dir = ""
	if n := g.start(o); n.Topology().Self != 2 {
		t.Errorf("it has not taken the place of the one before, but %d", n.Topology().Self)
	}
}
