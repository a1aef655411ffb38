package transport

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/bench/slowtest"
)

const (
	kindNote    Kind = 1
	kindEcho    Kind = 2
	kindHang    Kind = 3
	kindJoining      = 4 | AllowBeforeJoin
)

var incarnations atomic.Uint64

// node is a Transport with test handlers that record what they receive.
type node struct {
	*Transport
	system *actor.ActorSystem
	notes  chan string
	from   chan From
	log    *logs
}

// logs collects log output for inspection.
type logs struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logs) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logs) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// start starts a node on loopback. change, if not nil, modifies its configuration.
func start(t testing.TB, name string, change func(*Config)) *node {
	t.Helper()
	n := &node{notes: make(chan string, 1<<17), from: make(chan From, 1<<17), log: &logs{}}
	logger := slog.New(slog.NewTextHandler(n.log, nil))
	incarnation := incarnations.Add(1)
	config := Config{
		Network:   network.OS{},
		Bind:      "127.0.0.1",
		ClusterID: func() string { return "one" },
		Self:      func() (string, uint64) { return name, incarnation },
		Epoch:     func() uint64 { return 7 },
		Logger:    logger,
	}
	if change != nil {
		change(&config)
	}
	n.system = system.New(logger)
	tr, err := Start(n.system, config)
	if err != nil {
		t.Fatal(err)
	}
	n.Transport = tr
	t.Cleanup(n.Stop)
	note := func(from From, payload []byte) {
		n.notes <- string(payload)
		n.from <- from
	}
	tr.Handle(kindNote, note)
	tr.Handle(kindJoining, note)
	tr.HandleRequest(kindEcho, func(_ context.Context, _ From, payload []byte) ([]byte, error) {
		if text, bad := strings.CutPrefix(string(payload), "error "); bad {
			return nil, errors.New(text)
		}
		return payload, nil
	})
	tr.HandleRequest(kindJoining, func(_ context.Context, _ From, payload []byte) ([]byte, error) {
		return payload, nil
	})
	tr.HandleRequest(kindHang, func(ctx context.Context, _ From, _ []byte) ([]byte, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
	return n
}

// testContext returns a context whose timeout is long enough that a passing test never reaches it.
func testContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 8*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func (n *node) awaitNote(t testing.TB) string {
	t.Helper()
	select {
	case s := <-n.notes:
		return s
	case <-time.After(20 * time.Second):
		t.Fatal("no message arrived")
		return ""
	}
}

// echo sends echo requests until one succeeds.
func (n *node) echo(t testing.TB, addr string) {
	t.Helper()
	var err error
	for until := time.Now().Add(20 * time.Second); time.Now().Before(until); time.Sleep(10 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		var got []byte
		got, err = n.Request(ctx, addr, kindEcho, []byte("hello"))
		cancel()
		if err == nil {
			if string(got) != "hello" {
				t.Fatalf("echo returned %q", got)
			}
			return
		}
	}
	t.Fatalf("%s did not respond: %v", addr, err)
}

// eventually waits until cond returns true.
func eventually(t testing.TB, desc string, cond func() bool) {
	t.Helper()
	for until := time.Now().Add(20 * time.Second); !cond(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(until) {
			t.Fatalf("timed out waiting until %s", desc)
		}
	}
}

func TestMessagesArriveInOrder(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	const count = 3000 // below MaxQueued
	for i := range count {
		a.Send(b.Addr(), kindNote, binary.BigEndian.AppendUint32(nil, uint32(i)))
	}
	for i := range count {
		if got := binary.BigEndian.Uint32([]byte(b.awaitNote(t))); int(got) != i {
			t.Fatalf("position %d holds message %d", i, got)
		}
	}
	_, incarnation := a.config.Self()
	want := From{ID: "a", Incarnation: incarnation, Address: a.Addr(), ClusterID: "one", Epoch: 7}
	if from := <-b.from; from != want {
		t.Errorf("from %+v, want %+v", from, want)
	}
	if a.Dropped()+b.Dropped()+b.Refused() != 0 {
		t.Errorf("dropped %d and %d, refused %d", a.Dropped(), b.Dropped(), b.Refused())
	}
}

// TestRemotePID verifies that only the control actor of another node resolves, only until Stop, and that nothing but an
// envelope is sent to it.
func TestRemotePID(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	resolves := func(id string) bool {
		_, ok := a.system.ProcessRegistry.Get(actor.NewPID(b.Addr(), id))
		return ok
	}
	if !resolves(controlName) || resolves("shard-1") {
		t.Errorf("control resolves: %t; shard-1 resolves: %t", resolves(controlName), resolves("shard-1"))
	}
	pid := actor.NewPID(b.Addr(), controlName)
	a.system.Root.Stop(pid)
	a.system.Root.Poison(pid)
	a.system.Root.Send(pid, newEnvelope())
	b.awaitNote(t)
	checkHealthy(t, b, a)
	a.Stop()
	if resolves(controlName) {
		t.Error("a PID resolves after Stop")
	}
}

func TestSendToSelf(t *testing.T) {
	a := start(t, "a", nil)
	a.Send(a.Addr(), kindNote, []byte("me"))
	if got := a.awaitNote(t); got != "me" {
		t.Error(got)
	}
	a.echo(t, a.Addr())
}

func TestRequests(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	var wg sync.WaitGroup
	for i := range 200 {
		wg.Go(func() {
			want := fmt.Sprint("request ", i)
			got, err := a.Request(testContext(t), b.Addr(), kindEcho, []byte(want))
			if err != nil || string(got) != want {
				t.Errorf("%q, %v; want %q", got, err, want)
			}
		})
	}
	wg.Wait()
	var remote *RemoteError
	if _, err := a.Request(testContext(t), b.Addr(), kindEcho, []byte("error handler failed")); !errors.As(err,
		&remote) ||
		remote.Text != "handler failed" {
		t.Errorf("the handler's error arrived as %v", err)
	}
	if _, err := a.Request(testContext(t), b.Addr(), 99, nil); !errors.As(err, &remote) || b.Refused() != 1 {
		t.Errorf("unknown kind: %v, refused %d", err, b.Refused())
	}
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	if _, err := a.Request(ctx, b.Addr(), kindHang, nil); !errors.Is(err, context.DeadlineExceeded) &&
		!errors.As(err, &remote) {
		t.Errorf("past the deadline: %v", err)
	}
	if _, err := a.Request(testContext(t), b.Addr(), kindEcho, make([]byte, MaxPayload)); err != nil {
		t.Errorf("largest payload: %v", err)
	}
	if _, err := a.Request(testContext(t), b.Addr(), kindEcho, make([]byte, MaxPayload+1)); !errors.Is(err,
		ErrTooLarge) {
		t.Errorf("oversized payload: %v", err)
	}
	for _, addr := range []string{"", "host", "host:", ":7", "host:0", "host:70000", strings.Repeat("h", 300) + ":1"} {
		if _, err := a.Request(testContext(t), addr, kindEcho, nil); err == nil {
			t.Errorf("address %q was accepted", addr)
		}
	}
	if a.requests.count() != 0 {
		t.Errorf("%d requests are still pending", a.requests.count())
	}
}

func (r *pendingRequests) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.byID)
}

func TestTooManyRequests(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var busy, ended atomic.Int64
	var wg sync.WaitGroup
	for range MaxRunning + 10 {
		wg.Go(func() {
			defer ended.Add(1)
			var remote *RemoteError
			if _, err := a.Request(ctx, b.Addr(), kindHang, nil); errors.As(err, &remote) &&
				remote.Text == ErrOverloaded.Error() {
				busy.Add(1)
			}
		})
	}
	eventually(t, "the ten excess requests are refused", func() bool { return ended.Load() == 10 && busy.Load() == 10 })
	cancel()
	wg.Wait()
}

// TestHandlerPanics verifies that a panic in a handler affects only its own message.
func TestHandlerPanics(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	b.Handle(50, func(From, []byte) { panic("panic in message handler") })
	b.HandleRequest(50, func(context.Context, From, []byte) ([]byte, error) { panic("panic in request handler") })
	a.Send(b.Addr(), 50, nil)
	var remote *RemoteError
	if _, err := a.Request(testContext(t), b.Addr(), 50, nil); !errors.As(err, &remote) {
		t.Errorf("got %v, want a RemoteError", err)
	}
	a.echo(t, b.Addr())
	if b.Panics() != 2 || !strings.Contains(b.log.String(), "panic in message handler") {
		t.Errorf("%d panics; %s", b.Panics(), b.log)
	}
}

// TestInboxIsBounded verifies that messages are dropped while a handler is blocked.
func TestInboxIsBounded(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	resume := make(chan struct{})
	b.Handle(51, func(From, []byte) { <-resume })
	eventually(t, "messages are dropped", func() bool {
		for range 1000 {
			a.Send(b.Addr(), 51, nil)
		}
		return b.Dropped() > 0
	})
	droppedBefore := b.Dropped()
	b.Send(b.Addr(), 51, nil)
	if waiting := b.inbox.waiting.Load(); waiting > MaxInbox || b.Dropped() == droppedBefore {
		t.Errorf("%d messages are queued", waiting)
	}
	close(resume)
	b.Handle(51, func(From, []byte) {})
	a.echo(t, b.Addr())
}

// TestClosedPort verifies that a request to a closed port fails immediately.
func TestClosedPort(t *testing.T) {
	a := start(t, "a", nil)
	stopped := start(t, "b", nil)
	stopped.Stop()
	addr := stopped.Addr()
	for range 5 {
		if _, err := a.Request(testContext(t), addr, kindEcho, nil); !errors.Is(err, ErrUnreachable) {
			t.Fatal(err)
		}
	}
	for range 100 {
		a.Send(addr, kindNote, nil)
	}
	eventually(t, "all messages are counted as dropped", func() bool { return a.Dropped() >= 100 })
}

// TestPeerRestarts repeatedly restarts a peer on the same port, and verifies that it is reachable each time.
func TestPeerRestarts(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	for range 4 {
		a.echo(t, b.Addr())
		b.echo(t, a.Addr())
		addr, port := b.Addr(), b.Port()
		b.Stop()
		if _, err := a.Request(testContext(t), addr, kindEcho, nil); !errors.Is(err, ErrUnreachable) {
			t.Errorf("request while the peer is stopped: %v", err)
		}
		b = start(t, "b", func(c *Config) { c.Port = port })
		if b.Addr() != addr {
			t.Fatalf("got address %s, want %s", b.Addr(), addr)
		}
	}
	a.echo(t, b.Addr())
	if b.Refused()+a.Refused() != 0 {
		t.Errorf("refused: %d, %d; %s", a.Refused(), b.Refused(), a.log)
	}
}

func TestMarkDown(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.echo(t, b.Addr())
	pending := make(chan error, 1)
	go func() {
		_, err := a.Request(testContext(t), b.Addr(), kindHang, nil)
		pending <- err
	}()
	eventually(t, "the request is in flight", func() bool {
		return a.requests.count() == 1 && len(b.handlerSlots) == 1
	})
	a.MarkDown(b.Addr())
	if err := <-pending; !errors.Is(err, ErrDown) && !errors.Is(err, ErrUnreachable) {
		t.Errorf("pending request: %v", err)
	}
	if _, err := a.Request(testContext(t), b.Addr(), kindEcho, nil); !errors.Is(err, ErrDown) {
		t.Errorf("new request: %v", err)
	}
	before := a.Dropped()
	a.Send(b.Addr(), kindNote, nil)
	if a.Dropped() != before+1 {
		t.Error("a message to a down peer was not counted as dropped")
	}
	// A peer that is marked down still gets responses, because it could never rejoin otherwise.
	b.echo(t, a.Addr())
	a.MarkUp(b.Addr())
	a.echo(t, b.Addr())
	a.MarkDown(a.Addr()) // Marking the local address down has no effect.
	a.echo(t, a.Addr())
	a.MarkDown("nonsense")
	a.MarkUp("nonsense")
}

// proxy forwards to a node's port from a different address. It records the traffic and can pause it.
type proxy struct {
	net.Listener
	paused   atomic.Bool
	mu       sync.Mutex
	recorded [][]byte // the bytes that the client sent on each connection
	opened   []net.Conn
}

func newProxy(t testing.TB, to string) *proxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &proxy{Listener: l}
	t.Cleanup(p.close)
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			// The proxy authenticates to both sides itself, because a handshake cannot be relayed.
			server := nodeauth.Server{Purpose: nodeauth.Control, IsRecipient: func(string) bool { return true }}
			if server.Accept(context.Background(), in) != nil {
				continue
			}
			out, err := connect(context.Background(), to)
			if err != nil {
				in.Close()
				continue
			}
			p.mu.Lock()
			p.opened = append(p.opened, in, out)
			p.recorded = append(p.recorded, nil)
			i := len(p.recorded) - 1
			p.mu.Unlock()
			go p.copy(out, in, func(b []byte) { p.recorded[i] = append(p.recorded[i], b...) })
			go p.copy(in, out, func([]byte) {})
		}
	}()
	return p
}

func (p *proxy) copy(dst io.WriteCloser, src io.ReadCloser, record func([]byte)) {
	defer dst.Close()
	defer src.Close()
	b := make([]byte, 32<<10)
	for {
		for p.paused.Load() {
			time.Sleep(time.Millisecond)
		}
		n, err := src.Read(b)
		if err != nil {
			return
		}
		p.mu.Lock()
		record(b[:n])
		p.mu.Unlock()
		if _, err := dst.Write(b[:n]); err != nil {
			return
		}
	}
}

func (p *proxy) close() {
	p.paused.Store(false)
	p.Close()
	p.closeConns()
}

// closeConns closes all proxied connections.
func (p *proxy) closeConns() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.opened {
		c.Close()
	}
	p.opened = nil
}

// TestPeerDoesNotRead verifies that the send queue is bounded, that Send does not block, and that delivery resumes when
// the peer reads again.
func TestPeerDoesNotRead(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	p := newProxy(t, b.Addr())
	addr := p.Addr().String()
	a.echo(t, addr) // The proxy's address is not one that b advertises.
	p.paused.Store(true)
	payload := bytes.Repeat([]byte("x"), 64<<10)
	const sent = 600
	for range sent { // 38 MB, more than all buffers can hold
		a.Send(addr, kindNote, payload)
	}
	if a.Dropped() == 0 {
		t.Error("no message was dropped")
	}
	dest, _ := a.peer(addr)
	dest.mu.Lock()
	queued, size := dest.queued, dest.queuedBytes
	dest.mu.Unlock()
	if queued == 0 || queued > MaxQueued || size > MaxQueuedBytes {
		t.Errorf("%d messages of %d bytes are queued", queued, size)
	}
	p.paused.Store(false)
	for range sent - int(a.Dropped()) {
		b.awaitNote(t)
	}
	a.echo(t, addr)
	eventually(t, "the queue is empty", func() bool {
		dest.mu.Lock()
		defer dest.mu.Unlock()
		return dest.queued == 0 && dest.queuedBytes == 0
	})
	// Marking a stalled peer down closes its connection. A new connection is opened after MarkUp.
	p.paused.Store(true)
	for range sent {
		a.Send(addr, kindNote, payload)
	}
	a.MarkDown(addr)
	eventually(t, "the down peer's queue is empty", func() bool {
		dest.mu.Lock()
		defer dest.mu.Unlock()
		return dest.queued == 0 && dest.disconnect == nil
	})
	p.paused.Store(false)
	a.MarkUp(addr)
	a.echo(t, addr)
}

// TestConnectionIsCut closes connections during requests. Every request must return, and later ones must succeed.
func TestConnectionIsCut(t *testing.T) {
	slowtest.Skip(t)
	a, b := start(t, "a", nil), start(t, "b", nil)
	p := newProxy(t, b.Addr())
	for range 20 {
		a.echo(t, p.Addr().String())
		var wg sync.WaitGroup
		for range 10 {
			wg.Go(func() { _, _ = a.Request(testContext(t), p.Addr().String(), kindEcho, []byte("x")) })
		}
		p.closeConns()
		wg.Wait()
	}
	a.echo(t, p.Addr().String())
	if b.Refused() != 0 {
		t.Errorf("%d refused: %s", b.Refused(), b.log)
	}
}

func TestClusterIDIsChecked(t *testing.T) {
	a := start(t, "a", nil)
	other := start(t, "o", func(c *Config) { c.ClusterID = func() string { return "two" } })
	joiner := start(t, "g", func(c *Config) { c.ClusterID = func() string { return "" } })

	var remote *RemoteError
	if _, err := other.Request(testContext(t), a.Addr(), kindJoining, nil); !errors.As(err, &remote) ||
		!strings.Contains(err.Error(), "cluster one") {
		t.Errorf("request from another cluster: %v", err)
	}
	if _, err := joiner.Request(testContext(t), a.Addr(), kindEcho, nil); !errors.As(err, &remote) {
		t.Errorf("members-only request from a non-member: %v", err)
	}
	other.Send(a.Addr(), kindNote, []byte("foreign"))
	eventually(t, "three messages are refused", func() bool { return a.Refused() == 3 })
	if got, err := joiner.Request(testContext(t), a.Addr(), kindJoining, []byte("let me in")); err != nil ||
		string(got) != "let me in" {
		t.Errorf("AllowBeforeJoin request from a non-member: %q, %v", got, err)
	}
	joiner.Send(a.Addr(), kindJoining, []byte("from a non-member"))
	if got := a.awaitNote(t); got != "from a non-member" {
		t.Errorf("received %q", got)
	}
	a.echo(t, joiner.Addr()) // A node without a cluster accepts messages from any cluster.
	if !strings.Contains(a.log.String(), "wrong cluster") {
		t.Errorf("the refusal was not logged: %s", a.log)
	}
}

func TestStartRejectsBadConfig(t *testing.T) {
	a := start(t, "a", nil)
	for name, change := range map[string]func(*Config){
		"port in use":         func(c *Config) { c.Port = a.Port() },
		"no address":          func(c *Config) { c.Bind = "" },
		"unspecified address": func(c *Config) { c.Bind = "0.0.0.0" },
		"non-local address":   func(c *Config) { c.Bind = "192.0.2.1" },
		"no node ID":          func(c *Config) { c.Self = func() (string, uint64) { return "", 1 } },
	} {
		config := a.config
		config.Port = 0
		change(&config)
		if tr, err := Start(system.New(config.Logger), config); err == nil {
			tr.Stop()
			t.Errorf("%s: Start succeeded", name)
		}
	}
	// Another process may take a port just after it was found free, so Start must be able to retry on another port with
	// the same actor system.
	retryConfig := a.config
	retryConfig.Port = a.Port()
	sys := system.New(retryConfig.Logger)
	if _, err := Start(sys, retryConfig); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("port in use: %v", err)
	}
	retryConfig.Port, retryConfig.Self = 0, func() (string, uint64) { return "c", 99 }
	c, err := Start(sys, retryConfig)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Stop()
	c.HandleRequest(kindEcho, func(_ context.Context, _ From, b []byte) ([]byte, error) { return b, nil })
	a.echo(t, c.Addr())
	b := start(t, "b", func(c *Config) { c.Bind, c.Advertise = "", "localhost" })
	if b.Addr() != fmt.Sprint("localhost:", b.Port()) {
		t.Error(b.Addr())
	}
	a.echo(t, b.Addr())
	a.echo(t, fmt.Sprint("127.0.0.1:", b.Port()))
}

// TestStopLeaksNoGoroutines verifies that no goroutine survives Stop, whatever is in progress.
func TestStopLeaksNoGoroutines(t *testing.T) {
	slowtest.Skip(t)
	before := runtime.NumGoroutine()
	func() {
		a, b := start(t, "a", nil), start(t, "b", nil)
		silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections but never responds
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		handshaking, err := net.Dial("tcp", b.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer handshaking.Close()
		a.echo(t, b.Addr())
		b.echo(t, a.Addr())
		a.Send("127.0.0.1:1", kindNote, nil)
		a.Send(silent.Addr().String(), kindNote, nil)
		pending := make(chan error, 1)
		go func() {
			_, err := a.Request(context.Background(), b.Addr(), kindHang, nil)
			pending <- err
		}()
		eventually(t, "the request is in flight", func() bool { return len(b.handlerSlots) == 1 })
		a.Stop()
		if err := <-pending; !errors.Is(err, ErrStopped) {
			t.Errorf("pending request: %v", err)
		}
		if _, err := a.Request(testContext(t), b.Addr(), kindEcho, nil); !errors.Is(err, ErrStopped) {
			t.Errorf("request after Stop: %v", err)
		}
		a.Send(b.Addr(), kindNote, nil)
		b.Stop()
		b.Stop()
		a.system.Shutdown()
		b.system.Shutdown()
	}()
	stacks := make([]byte, 1<<20)
	for until := time.Now().Add(20 * time.Second); runtime.NumGoroutine() > before; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(until) {
			t.Fatalf("%d goroutines, %d before:\n%s",
				runtime.NumGoroutine(), before, stacks[:runtime.Stack(stacks, true)])
		}
	}
}

func BenchmarkRequest(b *testing.B) {
	client, server := start(b, "a", nil), start(b, "b", nil)
	client.echo(b, server.Addr())
	payload := make([]byte, 128)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := client.Request(context.Background(), server.Addr(), kindEcho, payload); err != nil {
			b.Fatal(err)
		}
	}
}
