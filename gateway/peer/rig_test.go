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

	"github.com/troupedb/troupe/actors/auth"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/wire"
)

const (
	// patience is how long a test waits for what must come.
	waitTimeout = 30 * time.Second
	// shards is how many the test's clusters have.
	shards    = 8
	clusterID = "00112233445566778899aabbccddeeff00112233"
)

// drivers are what streams are tested over.
var drivers = map[string]bool{"epoll": false, "portable": true}

func eachDriver(t *testing.T, f func(t *testing.T, portable bool)) {
	for name, portable := range drivers {
		t.Run(name, func(t *testing.T) { f(t, portable) })
	}
}

func await(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(waitTimeout); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("not in time: ", what)
		}
	}
}

// plan returns a directory of n members that own the shards in turn.
func newTopology(n int) *topology.Topology {
	d := &topology.Topology{
		Slots: slots, Epoch: 2, ClusterID: clusterID, ClusterName: "test", Assignments: make([]topology.Assignment, shards),
	}
	for i := range d.Assignments {
		d.Assignments[i] = topology.Assignment{Primary: topology.MemberNumber(i%n + 1), Epoch: 5}
	}
	for i := range n {
		d.Members = append(d.Members, topology.Member{
			Number: topology.MemberNumber(i + 1), IncarnationID: topology.IncarnationID(i + 1), ID: fmt.Sprintf("%040d", i+1), Name: fmt.Sprint("node", i+1),
			Host: "127.0.0.1", Incarnation: uint64(100 + i),
		})
	}
	return d
}

// changed returns a newer copy of d after change.
func changed(d *topology.Topology, change func(d *topology.Topology)) *topology.Topology {
	next := *d
	next.Epoch++
	next.Members = append([]topology.Member(nil), d.Members...)
	next.Assignments = append([]topology.Assignment(nil), d.Assignments...)
	change(&next)
	return &next
}

// node is a node with streams and shards, but without clients.
type node struct {
	t        testing.TB
	net      *Network
	node     *coordinator.Node
	driver   eventloop.Driver
	addr     *net.TCPAddr // of streams
	log      *logBuffer
	conn     *eventloop.Conn // on the loop that forwards
	loop     *Loop
	panics   atomic.Int64
	fenced   atomic.Bool
	stop     func()
	portable bool
}

type noEffects struct{}

func (noEffects) Notify(int, engine.Class, string, []byte) {}

// logged counts what is logged as a warning.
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

// nodeLoop is the worker of a loop.
type nodeLoop struct{ loop *Loop }

// NewWorker implements netloop.Handler.
func (n *node) NewWorker() any { return &nodeLoop{n.net.NewLoop()} }

// Turn implements netloop.Handler.
// Arrived implements netloop.Handler.
func (n *node) Prefetch(any, []eventloop.Input) {}

func (n *node) EndIteration(worker any) (mayYield bool) {
	worker.(*nodeLoop).loop.EndIteration()
	return false
}

// options are how a node is made; change may be nil.
type options struct {
	portable bool
	loops    int
	change   func(*Options)
	topics   map[Topic]Listener
}

func start(t testing.TB, o options) *node {
	t.Helper()
	n := &node{t: t, log: &logBuffer{}, portable: o.portable}
	logger := slog.New(slog.NewTextHandler(n.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	var err error
	n.node, err = coordinator.Start(coordinator.Options{
		Shards: shards, Seed: 1, Effects: noEffects{}, Config: engine.DefaultConfig(), Logger: slog.New(slog.DiscardHandler),
		ColdKeys: -1, // so that few keys are enough for prefetching
	})
	if err != nil {
		t.Fatal(err)
	}
	sagas, err := coordinator.NewCoordinators(n.node.System, n.node.Env)
	if err != nil {
		t.Fatal(err)
	}
	po := Options{
		Env: n.node.Env, Sagas: sagas, Logger: logger,
		LoopOf:       func(w any) *Loop { return w.(*nodeLoop).loop },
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
	sagas.SetPeers(n.net)
	if n.driver, err = eventloop.New(eventloop.Options{Loops: max(o.loops, 1), Portable: o.portable}, n, func() int { return 0 }); err != nil {
		t.Fatal(err)
	}
	n.net.Attach(n.driver)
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

// silent is a client that says nothing: the connection that requests are made for.
type dummySession struct{}

func (dummySession) Data(in []byte) int { return len(in) }
func (dummySession) Closed()            {}

// join opens the client's connection.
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

// follow makes the node follow d as the member self, and waits for its shards.
func (n *node) applyTopology(d *topology.Topology, self topology.MemberNumber) {
	n.t.Helper()
	mine := *d
	mine.Self = self
	n.node.ApplyTopology(&mine)
	for _, h := range n.node.Env.Shards {
		done := make(chan struct{})
		h.Send(shard.Func(func(*engine.Engine) { close(done) }))
		<-done
		await(n.t, "a shard at rest", func() bool { return isIdle(h) }) // a busy one answers later than another does
	}
	n.net.Update(&mine)
}

// atRest tells whether a shard would carry a request out at once.
func isIdle(h *shard.Handle) bool {
	if h.Mailbox.UserMessageCount() > 0 || !h.Mailbox.TryLock() {
		return false
	}
	h.Mailbox.Unlock()
	return true
}

// on runs f on the client's loop.
func (n *node) onLoop(f func()) {
	done := make(chan struct{})
	n.conn.PostLoop(func() { defer close(done); f() })
	<-done
}

// cluster starts nodes that know each other, and waits for their streams.
func cluster(t testing.TB, count int, o options) ([]*node, *topology.Topology) {
	t.Helper()
	d := newTopology(count)
	var nodes []*node
	for i := range count {
		n := start(t, o)
		nodes = append(nodes, n)
		d.Members[i].PeerPort = n.addr.Port
	}
	for i, n := range nodes {
		n.applyTopology(d, topology.MemberNumber(i+1))
	}
	for _, n := range nodes {
		n.awaitConnected(d)
	}
	return nodes, d
}

func (n *node) awaitConnected(d *topology.Topology) {
	n.t.Helper()
	self, loops := n.node.Env.Topology.Load().Self, max(len(n.driver.Workers()), 1)
	for _, m := range d.Members {
		if m.Number == self || m.State == topology.Down {
			continue
		}
		await(n.t, "streams to "+m.Name, func() bool {
			list := n.net.conns[m.Number].Load()
			return list != nil && len(*list) == loops
		})
	}
}

var slots = topology.EvenSlots(shards)

// key returns a key of a shard, one of many.
func key(index, which int) string {
	for i := 0; ; i++ {
		k := fmt.Sprintf("k%d.%d", which, i)
		if slots.Shard(slot.Of([]byte(k))) == index {
			return k
		}
	}
}

// request makes a request as a session does.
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

// outcome is what an Asker was told.
type outcome struct {
	ticket        uint64
	what, content string
}

// asking is an Asker that keeps what it is told.
type recorder struct {
	t        testing.TB
	outcomes chan outcome
}

func newRecorder(t testing.TB) *recorder { return &recorder{t, make(chan outcome, 1<<17)} }

func (a *recorder) Replied(ticket uint64, out []byte) {
	a.outcomes <- outcome{ticket, "replied", strings.TrimSpace(string(out))}
}

func (a *recorder) Refused(ticket uint64, request []byte) {
	a.outcomes <- outcome{ticket, "refused", string(request)}
}

func (a *recorder) Deferred(ticket uint64, request []byte) {
	a.outcomes <- outcome{ticket, "deferred", string(request)}
}

func (a *recorder) Unknown(ticket uint64, _ []byte) { a.outcomes <- outcome{ticket, "unknown", ""} }

func (a *recorder) next() outcome {
	a.t.Helper()
	select {
	case o := <-a.outcomes:
		return o
	case <-time.After(waitTimeout):
		a.t.Fatal("no outcome")
		panic("no outcome")
	}
}

// forward sends a request from the client's loop; false: it was not sent.
func (n *node) forward(to topology.MemberNumber, a *recorder, ticket uint64, r *wire.Request) (sent bool) {
	n.onLoop(func() { sent = n.loop.Forward(to, r, n.conn, a, ticket) })
	return sent
}

// do forwards one command and returns what comes of it.
func (n *node) do(to topology.MemberNumber, args ...string) outcome {
	n.t.Helper()
	a := newRecorder(n.t)
	if !n.forward(to, a, 1, n.request(5, args...)) {
		return outcome{what: "not sent"}
	}
	return a.next()
}

// local returns a key's text at its own node.
func (n *node) local(key string) string {
	r := n.request(0, "GET", key)
	out := &reply.Writer{Proto: 2}
	done := make(chan struct{})
	run := r.ToEngine(out, time.Now().UnixMilli())
	run.Done = func() { close(done) }
	n.node.Env.Shards[n.node.Env.Slots.Shard(r.Slot)].Send(&run)
	<-done
	if run.Refused {
		return "refused"
	}
	return strings.TrimSpace(string(bytes.ReplaceAll(out.Buf, []byte("\r\n"), []byte(" "))))
}

// raw is a peer of the test's own: one end of a stream.
type rawConn struct {
	t testing.TB
	net.Conn
}

// dial connects to a node's stream port, and authenticates.
func dial(t testing.TB, n *node) *rawConn {
	t.Helper()
	r := dialUnauthenticated(t, n)
	if err := authenticate(t, r.Conn, n); err != nil {
		t.Fatal(err)
	}
	return r
}

func authenticate(t testing.TB, c net.Conn, n *node) error {
	return auth.Secret{}.Connect(t.Context(), c, auth.Peer, recipientName(n.node.Env.Topology.Load().LocalMember()))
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

// greeting is the hello of a member of d to another.
func helloFrom(n *node, d *topology.Topology, from, to topology.MemberNumber) *hello {
	m := d.Member(from)
	return &hello{d.ClusterID, m.ID, from, m.Incarnation, to, minProtocolVersion, d.Member(to).Incarnation}
}

// admitted connects to a node as a member.
func dialAsMember(t testing.TB, n *node, d *topology.Topology, from, to topology.MemberNumber) *rawConn {
	t.Helper()
	r := dial(t, n)
	if err := sendHello(r.Conn, kindHello, helloFrom(n, d, from, to)); err != nil {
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

// command sends a request of a turn.
func (r *rawConn) command(id, generation uint64, q *wire.Request) {
	r.t.Helper()
	r.send(encode(kindRequest, id, wire.AppendRequest(binary.AppendUvarint(nil, generation), q)))
}

// frame reads a frame.
func (r *rawConn) frame() frame {
	r.t.Helper()
	f, err := readFrame(r.Conn)
	if err != nil {
		r.t.Fatal("no frame: ", err)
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

// closed waits for the node to close the connection.
func (r *rawConn) awaitClose() {
	r.t.Helper()
	if _, err := io.Copy(io.Discard, r.Conn); err != nil && strings.Contains(err.Error(), "timeout") {
		r.t.Fatal("the node does not close the stream")
	}
}

// settled waits until no more goroutines and files are there than before.
func awaitNoLeaks(t testing.TB, goroutines, files int) {
	t.Helper()
	await(t, fmt.Sprintf("%d goroutines and %d files, as before", goroutines, files), func() bool {
		return runtime.NumGoroutine() <= goroutines && openFiles(t) <= files
	})
}
