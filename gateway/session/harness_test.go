package session_test

import (
	"bufio"
	"fmt"
	"math"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// testTimeout is how long a test waits for an expected event.
const testTimeout = 30 * time.Second

// testCluster is a set of in-process nodes whose topology the test controls.
type testCluster struct {
	t       testing.TB
	nodes   []*server.Node
	topo    *topology.Topology
	stopped []bool // indexed by node
}

const testShards = 12

// newTestCluster starts n nodes. Shard i is assigned to node i mod n.
func newTestCluster(t testing.TB, n int, portable bool, change ...func(*server.Config)) *testCluster {
	t.Helper()
	return newTestClusterWithPorts(t, n, portable, func(_, port int) int { return port }, change...)
}

// newTestClusterWithPorts starts n nodes, like newTestCluster. The advertise function maps each node's actual peer port
// to the port that the other nodes should dial.
func newTestClusterWithPorts(
	t testing.TB, n int, portable bool, advertise func(node, port int) int, change ...func(*server.Config),
) *testCluster {
	t.Helper()
	tc := &testCluster{t: t, stopped: make([]bool, n), topo: &topology.Topology{
		Slots: topology.EvenSlots(testShards), Epoch: 2, ClusterID: strings.Repeat("0123456789", 4),
		ClusterName: "test",
		Assignments: make([]topology.Assignment, testShards),
	}}
	for i := range tc.topo.Assignments {
		tc.topo.Assignments[i] = topology.Assignment{Primary: topology.MemberNumber(i%n + 1), Epoch: 1}
	}
	var catalog servertest.Catalog
	for i := range n {
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		cfg := servertest.Config(t)
		catalog.Install(&cfg)
		cfg.Shards, cfg.PeerListener, cfg.Portable = testShards, l, portable
		cfg.ColdKeys = -1 // enables prefetching even with few keys
		for _, f := range change {
			f(&cfg)
		}
		port := advertise(i, l.Addr().(*net.TCPAddr).Port)
		node, err := server.Start(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { tc.stop(i) })
		tc.nodes = append(tc.nodes, node)
		tc.topo.Members = append(tc.topo.Members, topology.Member{
			Number: topology.MemberNumber(i + 1), IncarnationID: topology.IncarnationID(i + 1),
			ID: fmt.Sprintf("%040d", i+1), Name: fmt.Sprint("node", i+1), Host: "127.0.0.1",
			ClientPort: node.Addr().Port, PeerPort: port, Incarnation: uint64(i + 1),
		})
	}
	for i := range tc.nodes {
		tc.applyTopology(i)
	}
	for _, node := range tc.nodes {
		for _, m := range tc.topo.Members {
			tc.await("the peer connections to "+m.Name, func() bool { return node.FullyConnected(m.Number) })
		}
	}
	return tc
}

func (tc *testCluster) await(what string, ok func() bool) {
	tc.t.Helper()
	for end := time.Now().Add(testTimeout); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			tc.t.Fatal("timed out waiting for ", what)
		}
	}
}

// stop stops node i, unless it has already been stopped.
func (tc *testCluster) stop(i int) {
	if !tc.stopped[i] {
		tc.stopped[i] = true
		tc.nodes[i].Stop()
	}
}

// applyTopology applies the current topology on node i.
func (tc *testCluster) applyTopology(i int) {
	if tc.stopped[i] {
		return
	}
	topo := *tc.topo
	topo.Self = topology.MemberNumber(i + 1)
	tc.nodes[i].ApplyTopology(&topo)
}

// changeTopology creates the next topology by applying f to a copy. No node sees it until applyTopology is called.
func (tc *testCluster) changeTopology(f func(topo *topology.Topology)) {
	next := *tc.topo
	next.Epoch++
	next.Members = append([]topology.Member(nil), next.Members...)
	next.Assignments = append([]topology.Assignment(nil), next.Assignments...)
	f(&next)
	tc.topo = &next
}

// syncShard waits until the given shard on the given node has processed all messages sent to it so far.
func (tc *testCluster) syncShard(node, shardIndex int) {
	done := make(chan struct{})
	tc.nodes[node].Coordinator.Shards.Get(shardIndex).Ping(func() { close(done) })
	<-done
}

var testSlots = topology.EvenSlots(testShards)

// keyInShard returns a key that belongs to the given shard. Each variant yields a different key.
func keyInShard(shardIndex, variant int) string {
	for i := 0; ; i++ {
		k := fmt.Sprintf("key%d.%d", variant, i)
		if testSlots.Shard(slot.Of([]byte(k))) == shardIndex {
			return k
		}
	}
}

// rawClient is a test client that reads RESP directly.
type rawClient struct {
	t testing.TB
	*net.TCPConn
	in *bufio.Reader
}

func (tc *testCluster) dial(i int) *rawClient {
	tc.t.Helper()
	c, err := net.Dial("tcp", tc.nodes[i].Addr().String())
	if err != nil {
		tc.t.Fatal(err)
	}
	tc.t.Cleanup(func() { c.Close() })
	return &rawClient{tc.t, c.(*net.TCPConn), bufio.NewReader(c)}
}

// encodeCommand encodes a command as a RESP array.
func encodeCommand(args ...string) []byte {
	out := fmt.Appendf(nil, "*%d\r\n", len(args))
	for _, arg := range args {
		out = fmt.Appendf(out, "$%d\r\n%s\r\n", len(arg), arg)
	}
	return out
}

func (c *rawClient) send(b []byte) {
	c.t.Helper()
	if _, err := c.Write(b); err != nil {
		c.t.Fatal(err)
	}
}

// read reads one reply and renders it as its type byte followed by its text. Bulk string lengths are omitted, and the
// elements of an aggregate are enclosed in brackets.
func (c *rawClient) read() string {
	c.t.Helper()
	if err := c.SetReadDeadline(time.Now().Add(testTimeout)); err != nil {
		c.t.Fatal(err)
	}
	v, err := c.tryRead()
	if err != nil {
		c.t.Fatal("no reply: ", err)
	}
	return v
}

func (c *rawClient) tryRead() (string, error) {
	v, err := reply.Read(c.in, math.MaxInt)
	switch {
	case err != nil:
		return "", err
	case v.Kind == '_':
		return "_", nil
	case v.Kind == '$' && v.Null():
		return "nil", nil
	case v.Kind == '=':
		return "$" + string(v.Bulk), nil
	case v.Bulk != nil:
		return string(v.Kind) + string(v.Bulk), nil
	}
	var list []string
	for range v.Len {
		elem, err := c.tryRead()
		if err != nil {
			return "", err
		}
		list = append(list, elem)
	}
	return string(v.Kind) + "[" + strings.Join(list, " ") + "]", nil
}

// do sends a command and reads its reply.
func (c *rawClient) do(args ...string) string {
	c.t.Helper()
	c.send(encodeCommand(args...))
	return c.read()
}

// expect takes alternating commands and expected replies. It sends the commands as one pipeline and checks the replies.
// An empty string means that the command gets no reply.
func (c *rawClient) expect(pairs ...string) {
	c.t.Helper()
	var pipeline []byte
	for i := 0; i < len(pairs); i += 2 {
		pipeline = append(pipeline, encodeCommand(strings.Fields(pairs[i])...)...)
	}
	c.send(pipeline)
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] == "" {
			continue // no reply is expected
		}
		if got := c.read(); got != pairs[i+1] {
			c.t.Fatalf("%s: got %q, want %q", pairs[i], got, pairs[i+1])
		}
	}
}

// info returns the value of an INFO field.
func (c *rawClient) info(field string) string {
	for _, line := range strings.Split(c.do("INFO", "everything"), "\r\n") {
		if value, ok := strings.CutPrefix(line, field+":"); ok {
			return value
		}
	}
	return ""
}

func eachDriver(t *testing.T, f func(t *testing.T, portable bool)) {
	for name, portable := range map[string]bool{"epoll": false, "portable": true} {
		t.Run(name, func(t *testing.T) { f(t, portable) })
	}
}

// withOneLoop is for tests that wait until a peer connection has closed. Each event loop has its own connections, and
// Node.Connected does not tell whether all loops have noticed.
func withOneLoop(cfg *server.Config) { cfg.Loops = 1 }
