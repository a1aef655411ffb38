package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// testTimeout is long enough that a passing test never reaches it.
const testTimeout = 40 * time.Second

func TestMain(m *testing.M) {
	if slowtest.RaceDetector() { // The race detector makes the tests CPU-bound.
		slowtest.RaiseParallelism(3)
	} else {
		slowtest.RaiseParallelism(12)
	}
	m.Run()
}

// freePort returns a port that is free for both TCP and UDP.
func freePort(t testing.TB) int {
	t.Helper()
	ports, err := freeport.Find(1)
	if err != nil {
		t.Fatal(err)
	}
	return ports[0]
}

// freePortRange returns the first of enough consecutive ports for Discover to scan.
func freePortRange(t testing.TB) int {
	t.Helper()
	const span = 64
	for {
		ports, err := freeport.Find(span)
		if err != nil {
			t.Fatal(err)
		}
		if ports[span-1]-ports[0] == span-1 {
			return ports[0]
		}
	}
}

// logs collects a node's log output and progress messages.
type logs struct {
	mu      sync.Mutex
	text    bytes.Buffer
	pending atomic.Pointer[PendingNode] // the PendingNode passed to the last Progress call
}

func (l *logs) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logs) progress(pending PendingNode, status string) {
	l.pending.Store(&pending)
	fmt.Fprintln(l, "progress:", status)
}

func (l *logs) contains(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), text)
}

// group holds the nodes of a test, which usually form one cluster.
type group struct {
	t     testing.TB
	name  string
	nodes []*node
}

// node is a Cluster together with the values that its Subscriber has received.
type node struct {
	*Cluster
	opts Options
	log  *logs

	mu         sync.Mutex
	epochs     []uint64
	until      time.Duration
	settings   map[string]string
	suspected  map[topology.MemberNumber]bool
	loads      []catalog.ShardLoad
	resources  catalog.Resources
	moves      []Move
	superseded bool
	// onSeal, if it is not nil, replaces the default response to a Seal, which is position 0.
	onSeal func(context.Context) (stored uint64, err error)
}

func newGroup(t testing.TB) *group {
	return &group{t: t, name: strings.ReplaceAll(strings.ReplaceAll(t.Name(), "/", "."), "_", ".")}
}

// options returns the options for the next node, without starting it.
func (g *group) options() Options {
	return Options{
		Network: network.OS{}, Clock: clock.System(),
		Name: fmt.Sprint("n", len(g.nodes)+1), Cluster: g.name, Bind: "127.0.0.1", Host: "127.0.0.1",
		ClientPort: 6000 + len(g.nodes), GossipPort: freePort(g.t), ActorPort: freePort(g.t),
		Storage: Storage{Files: vfs.OS{}}, BootstrapOptions: BootstrapOptions{Slots: testSlots},
	}
}

func gossipAddr(o Options) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(o.GossipPort)) }

// boot creates and starts a node, without adding it to a group.
func boot(ctx context.Context, t testing.TB, o Options) (*node, error) {
	n := newNode(o)
	return n, n.boot(ctx)
}

func newNode(o Options) *node {
	return &node{opts: o, log: &logs{}, settings: map[string]string{}, suspected: map[topology.MemberNumber]bool{}}
}

func (n *node) boot(ctx context.Context) (err error) {
	o := n.opts
	o.Logger = slog.New(slog.NewTextHandler(n.log, &slog.HandlerOptions{Level: slog.LevelInfo}))
	o.System = system.New(o.Logger)
	o.Progress = n.log.progress
	if n.Cluster, err = Start(ctx, o); err == nil {
		n.HandleSeals(n.seal)
		n.Run(recorder{n}, n)
	}
	return err
}

// recorder is a Subscriber that records what it receives.
type recorder struct{ *node }

func (n recorder) Apply(prev, next Snapshot) {
	if disk, ok := n.opts.Disk.(*fakeDisk); ok && next.Topology != prev.Topology {
		disk.applyTopology(next.Topology)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if next.Topology != prev.Topology {
		n.epochs = append(n.epochs, next.Topology.Epoch)
	}
	n.suspected = next.Suspected
	for i := 0; i < len(next.Settings); i += 2 {
		n.settings[next.Settings[i]] = next.Settings[i+1]
	}
}

func (n recorder) RenewLease(until time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.until = until
}

func (n recorder) Stop(cause error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.superseded = n.superseded || errors.Is(cause, ErrSuperseded)
}

func (n *node) seal(ctx context.Context, _ topology.IncarnationID, _ uint64) (stored, committed uint64, err error) {
	n.mu.Lock()
	onSeal := n.onSeal
	n.mu.Unlock()
	if onSeal != nil {
		stored, err = onSeal(ctx)
	}
	return stored, 0, err
}

// appliedSettings returns a copy of the settings that the node has applied.
func (n *node) appliedSettings() map[string]string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.settings)
}

func (n *node) isSuperseded() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.superseded
}

// serves reports whether the node may serve its shards now.
func (n *node) serves() bool { return n.opts.Clock.Elapsed() < n.lease() }

func (n *node) lease() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.until
}

func testContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

// start starts a node, and fails the test if the node does not join.
func (g *group) start(o Options) *node {
	g.t.Helper()
	n, err := boot(testContext(g.t), g.t, o)
	if err != nil {
		g.t.Fatalf("%s: %v\n%s", o.Name, err, n.log.text.String())
	}
	g.add(n)
	return n
}

func (g *group) add(n *node) {
	g.nodes = append(g.nodes, n)
	g.t.Cleanup(n.stop)
}

// stop stops the node as if it had crashed. It may be called more than once.
func (n *node) stop() {
	if n.tasks.ctx.Err() == nil {
		n.Stop()
	}
}

// bootstrap starts a node that bootstraps a cluster by itself.
func (g *group) bootstrap() *node {
	g.t.Helper()
	o := g.options()
	o.Join, o.Expect = []string{gossipAddr(o)}, 1
	return g.start(o)
}

// joiner returns the options for a node that joins the group's first node.
func (g *group) joiner() Options {
	o := g.options()
	o.Join = []string{gossipAddr(g.nodes[0].opts)}
	return o
}

// startTogether starts nodes concurrently, and fails the test if any of them does not join.
func (g *group) startTogether(opts ...Options) {
	g.t.Helper()
	started := make([]*node, len(opts))
	errs := make([]error, len(opts))
	var wg sync.WaitGroup
	for i, o := range opts {
		wg.Go(func() { started[i], errs[i] = boot(testContext(g.t), g.t, o) })
	}
	wg.Wait()
	for i, n := range started {
		if errs[i] == nil {
			g.add(n)
		} else {
			g.t.Errorf("%s: %v\n%s", opts[i].Name, errs[i], n.log.text.String())
		}
	}
	if g.t.Failed() {
		g.t.FailNow()
	}
}

// startCluster starts a cluster of n nodes.
func startCluster(t testing.TB, n int) *group {
	t.Helper()
	g := newGroup(t)
	g.bootstrap()
	for range n - 1 {
		g.start(g.joiner())
	}
	return g
}

func (g *group) wait(what string, ok func() bool) {
	g.t.Helper()
	for end := time.Now().Add(testTimeout); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			for _, n := range g.nodes {
				if n.tasks.ctx.Err() == nil {
					topo := n.Topology()
					g.t.Logf("%s: %+v\nleader %d, voters %v, members %+v",
						n.opts.Name, n.raft.status(), topo.Leader, topo.Voters, topo.Members)
				}
				g.t.Logf("%s\n%s", n.opts.Name, n.log.text.String())
			}
			g.t.Fatal("timed out waiting for " + what)
		}
	}
}

// partition blocks or unblocks control messages between one node and all others.
func (g *group) partition(target *node, blocked bool) {
	for _, n := range g.nodes {
		for _, ends := range [][2]*node{{n, target}, {target, n}} {
			if addr := ends[1].net.transport.Addr(); n != target && blocked {
				ends[0].net.transport.MarkDown(addr)
			} else if n != target {
				ends[0].net.transport.MarkUp(addr)
			}
		}
	}
}

func (g *group) runningNodes() (up []*node) {
	for _, n := range g.nodes {
		if n.tasks.ctx.Err() == nil {
			up = append(up, n)
		}
	}
	return up
}

// waitAll waits until ok is true on every running node.
func (g *group) waitAll(what string, ok func(n *node) bool) {
	g.t.Helper()
	for _, n := range g.runningNodes() {
		g.wait(what+" at "+n.opts.Name, func() bool { return ok(n) })
	}
}

// waitVoters waits until every node sees a leader and the given number of voters.
func (g *group) waitVoters(count int) {
	g.t.Helper()
	g.waitAll(fmt.Sprint(count, " voters"), func(n *node) bool {
		topo := n.Topology()
		return topo.Leader != 0 && len(topo.Voters) == count
	})
}

// leader waits for a leader and returns it.
func (g *group) leader() (leader *node) {
	g.t.Helper()
	g.wait("a leader", func() bool {
		for _, n := range g.runningNodes() {
			if st := n.raft.status(); st.IsLeader && st.Settled {
				leader = n
			}
		}
		return leader != nil
	})
	return leader
}

// testSlots holds the 12 shards of the tests' clusters. Their ranges are uneven and out of order, but similar
// enough that balanced nodes have the same number of shards.
var testSlots, _ = topology.NewSlots(
	[]uint32{9500, 0, 2750, 15000, 4100, 6800, 12300, 1400, 8200, 13650, 5450, 10900})

// These methods implement Reporter.

func (n *node) Stall() Stall          { return Stall{} }
func (n *node) DurableOffset() uint64 { return 0 }

func (n *node) SetBudget(placement.Budget) {}

func (n *node) UnusableReplicas() []topology.MemberNumber { return nil }

func (n *node) FailoverPending() bool { return false }

func (n *node) Resources() catalog.Resources {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.resources
}

func (n *node) ShardLoads() []catalog.ShardLoad {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.loads
}

func (n *node) MoveProgress() []Move {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.moves
}
