package eventloop

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// waitTimeout bounds waits for events that must happen.
const waitTimeout = 60 * time.Second

// smallWindow is the receive buffer size of a slow client. It must hold at least one loopback segment, or TCP would
// stall until its timers fire.
const smallWindow = 64 << 10

func keepAlive() int { return 300 }

func newSharedPortable(_ *testing.T, h Handler) Driver {
	return NewPortable(Options{Loops: 2, SharedLoops: true}, h, keepAlive)
}

func newPortable(t *testing.T, h Handler) Driver {
	d, err := New(Options{Portable: true}, h, keepAlive)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// harness is a Handler whose sessions execute one-letter commands, one per line:
//
//   - eTEXT replies with TEXT.
//   - bN replies with N bytes.
//   - s pauses, and is resumed by a posted function that replies "s".
//   - p pauses indefinitely. P does the same with CloseOnHangup set.
//   - f sets FinishInput, and replies "f".
//   - q replies "bye" and then closes. k closes immediately.
//   - oADDR pauses or resumes the session of the client at ADDR, if it is on the same loop.
//   - cADDR closes the session of the client at ADDR, if it is on the same loop.
type harness struct {
	t          *testing.T
	driver     Driver
	addr       string
	tlsAddr    string // the address that uses TLS, if any
	iterations atomic.Int64
	// maxBatch is the largest number of inputs passed to one Prefetch call.
	maxBatch atomic.Int64
	// ending keeps every session inside its Closed method for as long as a test holds the write lock.
	ending sync.RWMutex

	mu       sync.Mutex
	sessions map[string]*echoSession // keyed by client address
	clients  []net.Conn
	refuse   bool
	opened   int
	closed   int
	output   int // largest observed size of W
	commands int // number of commands executed
}

type echoSession struct {
	h           *harness
	c           *Conn
	activeCalls atomic.Int32
	ended       atomic.Bool
	prefetched  []byte // input announced by Prefetch that Data must receive next
}

func (h *harness) NewWorker() any { return new(int) }

func (h *harness) EndIteration(any) (mayYield bool) {
	h.iterations.Add(1)
	return true
}

func (h *harness) Prefetch(_ any, list []Input) {
	h.maxBatch.Store(max(h.maxBatch.Load(), int64(len(list))))
	for _, a := range list {
		e, ok := a.Session.(*echoSession)
		if !ok { // the test uses its own session type
			continue
		}
		if len(e.prefetched) > 0 {
			h.t.Error("Prefetch was called again before Data")
		}
		e.prefetched = append(e.prefetched, a.In...)
	}
}

func (h *harness) Open(c *Conn, worker any) Session {
	if c.Worker() != worker {
		h.t.Error("Open received a different worker than the connection's")
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.refuse {
		c.W.Raw([]byte("no\n"))
		return nil
	}
	e := &echoSession{h: h, c: c}
	h.sessions[c.Remote] = e
	h.opened++
	return e
}

// enter checks that no other call is running for the session.
func (e *echoSession) enter() func() {
	if e.activeCalls.Add(1) != 1 {
		e.h.t.Error("concurrent calls on one session")
	}
	if e.ended.Load() {
		e.h.t.Error("call after Closed")
	}
	return func() { e.activeCalls.Add(-1) }
}

func (e *echoSession) Closed() {
	// Data may still be running, because a command can close the connection.
	if !e.ended.CompareAndSwap(false, true) {
		e.h.t.Error("Closed was called twice")
	}
	e.h.ending.RLock()
	defer e.h.ending.RUnlock()
	e.h.mu.Lock()
	defer e.h.mu.Unlock()
	e.h.closed++
	delete(e.h.sessions, e.c.Remote)
}

func (e *echoSession) Data(in []byte) (consumed int) {
	defer e.enter()()
	if e.c.Paused() || e.c.Closing() || len(e.c.W.Buf) >= SoftOutputLimit {
		e.h.t.Error("Data was called while input should be blocked")
	}
	if !bytes.HasPrefix(in, e.prefetched) {
		e.h.t.Errorf("Prefetch got %.20q, but Data got %.20q", e.prefetched, in)
	}
	e.prefetched = nil
	for !e.c.Paused() && !e.c.Closing() && len(e.c.W.Buf) < SoftOutputLimit {
		n := bytes.IndexByte(in[consumed:], '\n')
		if n < 0 {
			break
		}
		e.do(string(in[consumed : consumed+n]))
		consumed += n + 1
	}
	e.h.mu.Lock()
	e.h.output = max(e.h.output, len(e.c.W.Buf))
	e.h.mu.Unlock()
	return consumed
}

func (e *echoSession) do(line string) {
	e.h.mu.Lock()
	e.h.commands++
	e.h.mu.Unlock()
	switch line[0] {
	case 'e':
		e.c.W.Raw([]byte(line[1:] + "\n"))
	case 'b':
		n, _ := strconv.Atoi(line[1:])
		for piece := bytes.Repeat([]byte{'x'}, 64<<10); n > 0; n -= len(piece) {
			piece = piece[:min(n, len(piece))]
			e.c.W.Raw(piece)
		}
	case 's':
		e.c.Pause()
		go e.c.Post(func() {
			e.c.Resume()
			e.c.W.Raw([]byte("s\n"))
		})
	case 'p', 'P':
		e.c.CloseOnHangup = line[0] == 'P'
		e.c.Pause()
	case 'f':
		e.c.FinishInput = true
		e.c.W.Raw([]byte("f\n"))
	case 'q':
		e.c.W.Raw([]byte("bye\n"))
		e.c.CloseAfterReply()
	case 'k':
		e.c.Close()
	case 'o', 'c':
		e.controlOther(line[1:], line[0] == 'c')
	}
}

// controlOther closes, pauses or resumes another session on the same loop.
func (e *echoSession) controlOther(addr string, closes bool) {
	e.h.mu.Lock()
	o := e.h.sessions[addr]
	e.h.mu.Unlock()
	switch {
	case o == nil || o.c.Worker() != e.c.Worker():
	case closes:
		o.c.Close()
	case o.c.Paused():
		o.c.Resume()
	default:
		o.c.Pause()
	}
}

// eachDriver runs a test against every driver, and checks that it leaks no sessions, goroutines or files.
func eachDriver(t *testing.T, f func(t *testing.T, h *harness)) {
	for name, newDriver := range drivers {
		t.Run(name, func(t *testing.T) {
			goroutines, files := runtime.NumGoroutine(), openFiles()
			h := &harness{t: t, sessions: map[string]*echoSession{}}
			h.driver = newDriver(t, h)
			l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
			if err != nil {
				t.Fatal(err)
			}
			h.addr = l.Addr().String()
			if name == withTLS {
				h.tlsAddr = h.addr
				go tlsServer(t, h.Open).Serve(h.driver, l)
				h.driver = withListener{h.driver, l}
			} else if err := h.driver.Serve(l, h.Open); err != nil {
				t.Fatal(err)
			}
			f(t, h)
			h.driver.Close()
			if h.opened != h.closed || len(h.sessions) != 0 {
				t.Errorf("%d sessions were opened, but %d closed", h.opened, h.closed)
			}
			for _, c := range h.clients {
				c.Close()
			}
			h.await("goroutines and files to be released", func() bool {
				return runtime.NumGoroutine() <= goroutines && openFiles() <= files
			})
		})
	}
}

// await waits until a condition holds.
func (h *harness) await(desc string, ok func() bool) {
	h.t.Helper()
	for end := time.Now().Add(waitTimeout); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			h.t.Fatalf("timed out waiting for %s", desc)
		}
	}
}

// client is the client side of a test connection.
type client struct {
	*net.TCPConn
	h   *harness
	in  *bufio.Reader
	out io.Writer
}

func (c *client) Write(b []byte) (int, error) { return c.out.Write(b) }

func (h *harness) dial() *client {
	h.t.Helper()
	c, err := net.Dial("tcp", h.addr)
	if err != nil {
		h.t.Fatal(err)
	}
	h.mu.Lock()
	h.clients = append(h.clients, c)
	h.mu.Unlock()
	c.SetDeadline(time.Now().Add(waitTimeout))
	sock := c.(*net.TCPConn)
	if h.addr == h.tlsAddr {
		c = clientHandshake(h.t, c)
	}
	return &client{TCPConn: sock, h: h, in: bufio.NewReader(c), out: c}
}

func (c *client) send(format string, args ...any) {
	c.h.t.Helper()
	if _, err := fmt.Fprintf(c, format, args...); err != nil {
		c.h.t.Fatal(err)
	}
}

func (c *client) expect(lines ...string) {
	c.h.t.Helper()
	for _, want := range lines {
		got, err := c.in.ReadString('\n')
		if err != nil || got != want+"\n" {
			c.h.t.Fatalf("got %q (%v), want %q", got, err, want)
		}
	}
}

// expectEnd reads until EOF and checks that exactly n bytes were read.
func (c *client) expectEnd(n int) {
	c.h.t.Helper()
	got, err := io.Copy(io.Discard, c.in)
	if err != nil || got != int64(n) {
		c.h.t.Fatalf("got %d bytes (%v), want %d and EOF", got, err, n)
	}
}

// session returns the server side of the client's connection.
func (c *client) session() *echoSession {
	c.h.t.Helper()
	var e *echoSession
	c.h.await("the session to open", func() bool {
		c.h.mu.Lock()
		defer c.h.mu.Unlock()
		e = c.h.sessions[c.LocalAddr().String()]
		return e != nil
	})
	return e
}

// blockLoop blocks the client's loop until release is called.
func (c *client) blockLoop() (release func()) {
	held, free := make(chan struct{}), make(chan struct{})
	c.session().c.PostLoop(func() {
		close(held)
		<-free
	})
	<-held
	return func() { close(free) }
}

func (h *harness) closedCount() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.closed
}

func (h *harness) commandCount() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.commands
}

func (h *harness) maxOutput() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.output
}
