package peer

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/wire"
)

const (
	// waitTimeout bounds waits for events that must happen.
	waitTimeout = 30 * time.Second
	// shards is the number of shards in test clusters.
	shards    = 8
	clusterID = "00112233445566778899aabbccddeeff00112233"
)

// drivers maps the name of each driver under test to its Portable option.
var drivers = map[string]bool{"epoll": false, "portable": true}

func eachDriver(t *testing.T, f func(t *testing.T, portable bool)) {
	for name, portable := range drivers {
		t.Run(name, func(t *testing.T) { f(t, portable) })
	}
}

func await(t testing.TB, desc string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(waitTimeout); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out waiting for ", desc)
		}
	}
}

// newTopology returns a topology of n members, with shards assigned round-robin.
func newTopology(n int) *topology.Topology {
	topo := &topology.Topology{
		Slots: slots, Epoch: 2, ClusterID: clusterID, ClusterName: "test",
		Assignments: make([]topology.Assignment, shards),
	}
	for i := range topo.Assignments {
		topo.Assignments[i] = topology.Assignment{Primary: topology.MemberNumber(i%n + 1), Epoch: 5}
	}
	for i := range n {
		topo.Members = append(topo.Members, topology.Member{
			Number: topology.MemberNumber(i + 1), IncarnationID: topology.IncarnationID(i + 1),
			ID: fmt.Sprintf("%040d", i+1), Name: fmt.Sprint("node", i+1),
			Host: "127.0.0.1", Incarnation: uint64(100 + i),
		})
	}
	return topo
}

// modifiedTopology returns a copy of topo with a new epoch, after applying change to it.
func modifiedTopology(topo *topology.Topology, change func(topo *topology.Topology)) *topology.Topology {
	next := *topo
	next.Epoch++
	next.Members = append([]topology.Member(nil), topo.Members...)
	next.Assignments = append([]topology.Assignment(nil), topo.Assignments...)
	change(&next)
	return &next
}

// node is a test node with shards and peer connections, but no real clients.
type node struct {
	t        testing.TB
	net      *Network
	node     *coordinator.Service
	driver   eventloop.Driver
	addr     *net.TCPAddr // the peer port
	log      *logBuffer
	conn     *eventloop.Conn // the dummy client, whose loop forwards requests
	loop     *Loop
	panics   atomic.Int64
	fenced   atomic.Bool
	stop     func()
	portable bool
}

type noEffects struct{}

func (noEffects) Notify(engine.Event) {}

// logBuffer collects the node's warnings.
type logBuffer struct {
	mu    sync.Mutex
	lines []string
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(b))
	return len(b), nil
}

func (l *logBuffer) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]string(nil), l.lines...)
}

// nodeLoop is the worker of an event loop.
type nodeLoop struct{ loop *Loop }

// NewWorker implements eventloop.Handler.
func (n *node) NewWorker() any { return &nodeLoop{n.net.NewLoop()} }

// Prefetch implements eventloop.Handler.
func (n *node) Prefetch(any, []eventloop.Input) {}

func (n *node) EndIteration(worker any) (mayYield bool) {
	worker.(*nodeLoop).loop.EndIteration()
	return false
}

// options configures a test node. change may be nil.
type options struct {
	portable bool
	loops    int
	change   func(*Options)
	topics   map[Topic]Listener
	ungated  map[Topic]Listener
	gateLog  *changelog.Log // the log for which output waits, or nil
}

func startNode(t testing.TB, o options) *node {
	t.Helper()
	n := &node{t: t, log: &logBuffer{}, portable: o.portable}
	logger := slog.New(slog.NewTextHandler(n.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	var err error
	n.node, err = coordinator.Start(coordinator.Options{
		Clock:  clock.System(),
		Shards: shards, Seed: 1, Observers: shardtable.Observers{Effects: noEffects{}}, Config: engine.DefaultConfig(),
		Logger:   slog.New(slog.DiscardHandler),
		ColdKeys: -1, // enables prefetching even with few keys
	})
	if err != nil {
		t.Fatal(err)
	}
	sagas, err := coordinator.NewCoordinators(n.node.System, n.node.Env)
	if err != nil {
		t.Fatal(err)
	}
	env := n.node.Env
	po := Options{
		Table: env.Table, Shards: env.Shards, Log: env.Log, Clock: env.Clock,
		MaxInlineElements: env.Chunks.MaxInline,
		Dialer:            network.OS{}, Sagas: sagas, Logger: logger,
		LoopOf:       func(w any) *Loop { return w.(*nodeLoop).loop },
		Evict:        func(*shard.Handle) bool { return false },
		CheckCommand: func(command.Flag) reply.Error { return "" },
		Fenced:       n.fenced.Load,
		OnPanic:      func(p any) { n.panics.Add(1); t.Log("recovered from ", p) },
	}
	if o.change != nil {
		o.change(&po)
	}
	n.net = New(po)
	for topic, f := range o.topics {
		n.net.Listen(topic, f)
	}
	for topic, f := range o.ungated {
		n.net.ListenUngated(topic, f)
	}
	sagas.SetPeers(n.net)
	loopOptions := eventloop.Options{Loops: max(o.loops, 1), Portable: o.portable, Log: o.gateLog}
	if n.driver, err = eventloop.New(loopOptions, n, func() int { return 0 }); err != nil {
		t.Fatal(err)
	}
	n.net.Start(n.driver, Hooks{})
	n.listen()
	n.stop = sync.OnceFunc(func() {
		n.net.Stop()
		n.driver.Close()
		n.net.Wait()
		n.node.Stop()
	})
	t.Cleanup(n.stop)
	n.openClient()
	return n
}

func (n *node) listen() {
	n.t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		n.t.Fatal(err)
	}
	n.addr = l.Addr().(*net.TCPAddr)
	n.net.Serve(l)
}

// dummySession is the session of the dummy client that requests are forwarded for. It ignores all input.
type dummySession struct{}

func (dummySession) Data(in []byte) int { return len(in) }
func (dummySession) Closed()            {}

// openClient opens the dummy client's connection.
func (n *node) openClient() {
	n.t.Helper()
	near, _ := tcpPair(n.t)
	var worker any
	if w := n.driver.Workers(); len(w) > 0 {
		worker = w[0]
	}
	opened := make(chan struct{})
	if err := n.driver.Adopt(near, worker, func(c *eventloop.Conn, w any) eventloop.Session {
		n.conn, n.loop = c, w.(*nodeLoop).loop
		close(opened)
		return dummySession{}
	}); err != nil {
		n.t.Fatal(err)
	}
	<-opened
}

// applyTopology applies topo with self as the local member, and waits for the shards to do so.
func (n *node) applyTopology(topo *topology.Topology, self topology.MemberNumber) {
	n.t.Helper()
	local := *topo
	local.Self = self
	n.node.Shards.Apply(&local, nil)
	for _, h := range n.node.Shards.All() {
		done := make(chan struct{})
		h.Ping(func() { close(done) })
		<-done
		await(n.t, "the shard to be idle", func() bool { return isIdle(h) }) // a busy shard would reply out of order
	}
	n.net.Update(&local)
}

// isIdle reports whether a shard would run a request inline.
func isIdle(h *shard.Handle) bool {
	if h.QueueLen() > 0 || !h.TryLock() {
		return false
	}
	h.Unlock()
	return true
}

// onLoop runs f on the dummy client's loop and waits for it.
func (n *node) onLoop(f func()) {
	done := make(chan struct{})
	n.conn.PostLoop(func() { defer close(done); f() })
	<-done
}

// startCluster starts count nodes and waits until they are connected to each other.
func startCluster(t testing.TB, count int, o options) ([]*node, *topology.Topology) {
	t.Helper()
	topo := newTopology(count)
	var nodes []*node
	for i := range count {
		n := startNode(t, o)
		nodes = append(nodes, n)
		topo.Members[i].PeerPort = n.addr.Port
	}
	for i, n := range nodes {
		n.applyTopology(topo, topology.MemberNumber(i+1))
	}
	for _, n := range nodes {
		n.awaitConnected(topo)
	}
	return nodes, topo
}

func (n *node) awaitConnected(topo *topology.Topology) {
	n.t.Helper()
	self, loops := n.node.Env.Topology.Load().Self, max(len(n.driver.Workers()), 1)
	for _, m := range topo.Members {
		if m.Number == self || m.State == topology.Down {
			continue
		}
		await(n.t, "connections to "+m.Name, func() bool {
			list := n.net.conns[m.Number].Load()
			return list != nil && len(*list) == loops
		})
	}
}

var slots = topology.EvenSlots(shards)

// keyInShard returns a key in the shard with the given index. Different values of seq give different keys.
func keyInShard(index, seq int) string {
	for i := 0; ; i++ {
		k := fmt.Sprintf("k%d.%d", seq, i)
		if slots.Shard(slot.Of([]byte(k))) == index {
			return k
		}
	}
}

// request builds a request as a session would.
func (n *node) request(epoch uint64, args ...string) *wire.Request {
	return request(n.node.Table, epoch, args...)
}

func request(table *command.Table, epoch uint64, args ...string) *wire.Request {
	r := &wire.Request{Cmd: table.Lookup([]byte(args[0])), Proto: 2, Epoch: epoch}
	for _, w := range args {
		r.Args = append(r.Args, []byte(w))
	}
	r.Slot = slot.Of(r.Args[r.Cmd.KeyPos])
	return r
}

// outcome records one call to a ReplyHandler.
type outcome struct {
	ticket        uint64
	kind, content string
}

// recorder is a ReplyHandler that records outcomes.
type recorder struct {
	t        testing.TB
	outcomes chan outcome
}

func newRecorder(t testing.TB) *recorder { return &recorder{t, make(chan outcome, 1<<17)} }

func (r *recorder) Replied(ticket uint64, out []byte) {
	r.outcomes <- outcome{ticket, "replied", strings.TrimSpace(string(out))}
}

func (r *recorder) Refused(ticket uint64, request []byte) {
	r.outcomes <- outcome{ticket, "refused", string(request)}
}

func (r *recorder) Deferred(ticket uint64, request []byte) {
	r.outcomes <- outcome{ticket, "deferred", string(request)}
}

func (r *recorder) Unknown(ticket uint64, _ []byte, _ *Fence) {
	r.outcomes <- outcome{ticket, "unknown", ""}
}

func (r *recorder) next() outcome {
	r.t.Helper()
	select {
	case o := <-r.outcomes:
		return o
	case <-time.After(waitTimeout):
		r.t.Fatal("timed out waiting for an outcome")
		panic("unreachable")
	}
}

// forward sends a request from the dummy client's loop, and reports whether it was sent.
func (n *node) forward(to topology.MemberNumber, rec *recorder, ticket uint64, r *wire.Request) (sent bool) {
	n.onLoop(func() { sent = n.loop.Forward(to, r, n.conn, rec, ticket) })
	return sent
}

// do forwards one command and returns its outcome.
func (n *node) do(to topology.MemberNumber, args ...string) outcome {
	n.t.Helper()
	rec := newRecorder(n.t)
	if !n.forward(to, rec, 1, n.request(5, args...)) {
		return outcome{kind: "not sent"}
	}
	return rec.next()
}

// getLocal reads a key directly from the node's shard and returns the reply as text.
func (n *node) getLocal(key string) string {
	r := n.request(0, "GET", key)
	out := &reply.Writer{Proto: 2}
	done := make(chan struct{})
	run := r.ToEngine(out, time.Now().UnixMilli())
	run.Done = func() { close(done) }
	n.node.Shards.Get(n.node.Env.Topology.Load().Shard(r.Slot)).SendRequest(&run)
	<-done
	if run.Refused {
		return "refused"
	}
	return strings.TrimSpace(string(bytes.ReplaceAll(out.Buf, []byte("\r\n"), []byte(" "))))
}

// rawConn is one end of a peer connection, driven directly by the test.
type rawConn struct {
	t testing.TB
	net.Conn
}

// dial connects to a node's peer port and authenticates.
func dial(t testing.TB, n *node) *rawConn {
	t.Helper()
	r := dialUnauthenticated(t, n)
	if err := authenticate(t, r.Conn, n); err != nil {
		t.Fatal(err)
	}
	return r
}

func authenticate(t testing.TB, c net.Conn, n *node) error {
	return nodeauth.Secret{}.Connect(t.Context(), c, nodeauth.Peer,
		recipientName(n.node.Env.Topology.Load().LocalMember()))
}

func dialUnauthenticated(t testing.TB, n *node) *rawConn {
	t.Helper()
	c, err := net.Dial("tcp", n.addr.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetDeadline(time.Now().Add(waitTimeout)); err != nil {
		t.Fatal(err)
	}
	return &rawConn{t, c}
}

// helloFrom returns the hello that one member of topo sends to another.
func helloFrom(n *node, topo *topology.Topology, from, to topology.MemberNumber) *hello {
	m := topo.Member(from)
	return &hello{topo.ClusterID, m.ID, from, m.Incarnation, to, minProtocolVersion, topo.Member(to).Incarnation, 0}
}

// dialAsMember connects to a node and completes the handshake as a member.
func dialAsMember(t testing.TB, n *node, topo *topology.Topology, from, to topology.MemberNumber) *rawConn {
	t.Helper()
	r := dial(t, n)
	if err := sendHello(r.Conn, kindHello, helloFrom(n, topo, from, to)); err != nil {
		t.Fatal(err)
	}
	if err := r.SetDeadline(time.Now().Add(waitTimeout)); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *rawConn) send(b []byte) {
	r.t.Helper()
	if _, err := r.Write(b); err != nil {
		r.t.Fatal(err)
	}
}

func encode(k frameKind, id uint64, content []byte) []byte {
	out, start := beginFrame(nil, k, id)
	out = append(out, content...)
	finishFrame(out, start)
	return out
}

// command sends a request with the given ID and generation.
func (r *rawConn) command(id, generation uint64, q *wire.Request) {
	r.t.Helper()
	r.send(encode(kindRequest, id, wire.AppendRequest(binary.AppendUvarint(nil, generation), q)))
}

// frame reads the next frame.
func (r *rawConn) frame() frame {
	r.t.Helper()
	f, err := readFrame(r.Conn)
	if err != nil {
		r.t.Fatal("cannot read a frame: ", err)
	}
	return f
}

func readFrame(c io.Reader) (frame, error) {
	var head [lengthBytes]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return frame{}, err
	}
	body := make([]byte, binary.LittleEndian.Uint32(head[:]))
	if _, err := io.ReadFull(c, body); err != nil {
		return frame{}, err
	}
	f, n, err := parseFrame(append(head[:], body...), MaxFrame)
	if err == nil && n == 0 {
		err = io.ErrUnexpectedEOF
	}
	return f, err
}

// awaitClose waits for the node to close the connection.
func (r *rawConn) awaitClose() {
	r.t.Helper()
	if _, err := io.Copy(io.Discard, r.Conn); err != nil && strings.Contains(err.Error(), "timeout") {
		r.t.Fatal("the node did not close the connection")
	}
}

// awaitNoLeaks waits until the goroutine and open file counts have dropped to the given values.
func awaitNoLeaks(t testing.TB, goroutines, files int) {
	t.Helper()
	await(t, fmt.Sprintf("%d goroutines and %d files", goroutines, files), func() bool {
		return runtime.NumGoroutine() <= goroutines && openFiles(t) <= files
	})
}
