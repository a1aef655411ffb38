package eventloop

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	// portableReadSize is the initial size of a connection's read buffer, and its size while the connection is idle.
	portableReadSize = 1 << 10
	// readAhead is how many bytes of input are buffered for a paused connection in order to detect a hangup. If the
	// client sends more than that while waiting for a reply, the hangup is only detected after the reply.
	readAhead = 1 << 20
	// writeChunkSize limits the size of each write, so that the count of unsent bytes stays up to date.
	writeChunkSize = 256 << 10
	// closeGrace is how long sockets get to accept their remaining output when the driver is closed.
	closeGrace = 100 * time.Millisecond
)

// Portable is the Driver that works on every platform. Each connection has a reader goroutine, and a writer that runs
// only while there is output. It also has its own loop, unless Options.SharedLoops is set.
type Portable struct {
	handler         Handler
	keepAlive       func() int      // in seconds; 0 disables keepalives
	beforeIteration func()          // may be nil
	shared          []*portableLoop // empty if each connection has its own loop
	ctx             context.Context // done once the driver is stopping
	stop            context.CancelFunc
	wg              sync.WaitGroup
	acceptErrors    AcceptErrorLog
	gate            OutputGate
	held            sync.Map // connections whose output is waiting for a commit
	sockets         socketSet[net.Conn]

	mu        sync.Mutex
	closed    bool
	listeners []net.Listener
}

// NewPortable returns a portable driver with no listeners. keepAlive returns the TCP keepalive interval for new
// connections in seconds, or 0 to disable keepalives.
func NewPortable(o Options, h Handler, keepAlive func() int) *Portable {
	d := &Portable{handler: h, keepAlive: keepAlive, beforeIteration: o.BeforeIteration, gate: OutputGate{Log: o.Log}}
	d.ctx, d.stop = context.WithCancel(context.Background())
	if o.SharedLoops {
		for range o.Loops {
			d.shared = append(d.shared, d.newLoop())
		}
	}
	return d
}

// Serve implements Driver.
func (d *Portable) Serve(l net.Listener, open Opener) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		l.Close()
		return net.ErrClosed
	}
	d.listeners = append(d.listeners, l)
	d.wg.Go(func() { d.accept(l, open) })
	return nil
}

func (d *Portable) accept(l net.Listener, open Opener) {
	for seq := 0; ; seq++ {
		conn, err := l.Accept()
		if err == nil {
			d.start(conn, seq, open)
			continue
		}
		if errors.Is(err, net.ErrClosed) {
			return
		}
		d.acceptErrors.Report(err)
		select { // probably out of file descriptors; wait for some to be closed
		case <-d.ctx.Done():
			return
		case <-time.After(acceptBackoff):
		}
	}
}

// start serves conn in the background until it or the driver is closed. If loops are shared, seq selects one.
func (d *Portable) start(conn net.Conn, seq int, open Opener) {
	c := &portableConn{driver: d, sock: conn, consumed: make(chan struct{}, 1)}
	if len(d.shared) > 0 {
		c.loop = d.shared[seq%len(d.shared)]
	} else {
		c.loop = d.newLoop()
	}
	c.drv, c.gate, c.worker = c, &d.gate, c.loop.worker
	c.Remote, c.Local = conn.RemoteAddr().String(), conn.LocalAddr().String()
	if _, ok := conn.(*net.UnixConn); ok {
		c.Local += ":0"
		c.Remote = c.Local
	}
	if t, ok := conn.(*net.TCPConn); ok {
		s := d.keepAlive()
		idle := time.Duration(s) * time.Second
		// The socket works without keepalives, so an error is ignored.
		_ = t.SetKeepAliveConfig(net.KeepAliveConfig{
			Enable: s > 0, Idle: idle, Interval: max(idle/keepAliveProbes, time.Second), Count: keepAliveProbes,
		})
	}
	d.sockets.add(conn)
	d.wg.Add(1) // see portableLoop.closed
	c.loop.post(func() { c.open(open) })
}

// CloseListeners implements Driver.
func (d *Portable) CloseListeners() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range d.listeners {
		l.Close()
	}
	d.listeners = nil
}

// Sever implements Driver.
func (d *Portable) Sever() {
	d.CloseListeners()
	d.sockets.each(func(sock net.Conn) { sock.Close() })
}

// Adopt implements Driver.
func (d *Portable) Adopt(sock net.Conn, worker any, open Opener) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		sock.Close()
		return net.ErrClosed
	}
	d.start(sock, max(slices.Index(d.Workers(), worker), 0), open)
	return nil
}

// Workers implements Driver.
func (d *Portable) Workers() (workers []any) {
	for _, l := range d.shared {
		workers = append(workers, l.worker)
	}
	return workers
}

func (d *Portable) postFuncs() (posts []PostFunc) {
	for _, l := range d.shared {
		posts = append(posts, func(f func()) bool {
			l.post(f)
			return true
		})
	}
	return posts
}

// Runners implements Driver.
func (d *Portable) Runners() []Runner { return []Runner{d} }

// Shutdown implements Runner. It never fails, because the portable driver recovers no panics.
func (d *Portable) Shutdown() *Failure {
	d.Close()
	return nil
}

// Close implements Driver.
func (d *Portable) Close() {
	d.mu.Lock()
	if !d.closed {
		d.closed = true
		d.stop()
		for _, l := range d.listeners {
			l.Close()
		}
	}
	d.mu.Unlock()
	d.wg.Wait()
}

// portableConn is a connection of the portable driver.
type portableConn struct {
	Conn
	driver     *Portable
	sock       net.Conn
	loop       *portableLoop
	cancelStop func() bool   // cancels the next step of stopping; see stop
	consumed   chan struct{} // tells the reader that its last chunk has been consumed
	chunk      []byte        // unconsumed input; aliases the reader's buffer
	spareBuf   []byte        // a spare output buffer
	inFlight   int           // bytes that the writer has yet to write, as of its last report

	// These fields are guarded by loop.mu.
	inbox connInbox
	ready bool // the connection is in loop.ready
}

// connInbox holds the events that other goroutines have queued for a connection's loop.
type connInbox struct {
	chunk    []byte
	readErr  error // why the input has ended
	writeErr error
	wrote    int    // bytes written
	buf      []byte // the output buffer, returned when the writer finishes
}

// open creates the connection's session and starts reading.
func (c *portableConn) open(open Opener) {
	c.loop.conns++
	c.cancelStop = context.AfterFunc(c.driver.ctx, func() { c.postLoop(c.stop) })
	if c.session = open(&c.Conn, c.worker); c.session == nil {
		c.closing = true
	}
	c.flushAndMaybeClose()
	if !c.closed {
		c.driver.wg.Go(c.readLoop)
	}
}

// handleEvents handles the events that the loop has taken from the inbox.
func (c *portableConn) handleEvents(inbox connInbox) {
	if c.closed {
		return
	}
	c.inFlight -= inbox.wrote
	if inbox.buf != nil && cap(inbox.buf) <= portableReadSize {
		c.spareBuf = inbox.buf[:0]
	}
	if inbox.chunk != nil {
		c.chunk = inbox.chunk
	}
	c.hangup = c.hangup || inbox.readErr != nil
	switch {
	case c.FinishInput && clientHasGone(inbox.writeErr):
		c.broken, c.inFlight = true, 0
	case inbox.writeErr != nil, !c.FinishInput && inbox.readErr != nil && inbox.readErr != io.EOF:
		c.close()
		return
	}
	c.process()
}

// process passes input to the session until none is left or input is blocked.
func (c *portableConn) process() {
	c.flushAndMaybeClose()
	for !c.closed && !c.inputBlocked(c.inFlight) && (c.unprocessed || c.chunk != nil) {
		if c.unprocessed {
			c.deliver(nil)
		} else {
			c.deliver(c.chunk)
			c.releaseChunk()
		}
		c.flushAndMaybeClose()
	}
	c.reportHangup()
	switch {
	case c.closed:
	case c.closing:
		c.releaseChunk() // closing a socket with unread input can drop the final reply
	case c.abandoned():
		c.close()
	case !c.hangup:
		c.bufferWhilePaused()
	case !c.inputBlocked(c.inFlight):
		c.closing = true
		c.flushAndMaybeClose()
	}
}

// bufferWhilePaused buffers the input of a paused connection, so that the reader can continue and detect a hangup.
func (c *portableConn) bufferWhilePaused() {
	awaitsHangup := c.CloseOnHangup || c.OnHangup != nil
	if c.paused && awaitsHangup && c.chunk != nil && c.target == nil && c.in.len() < readAhead {
		c.in.append(c.chunk)
		c.unprocessed = true
		c.releaseChunk()
	}
}

// releaseChunk returns the current chunk to the reader, which can then read again.
func (c *portableConn) releaseChunk() {
	if c.chunk != nil {
		c.chunk = nil
		c.consumed <- struct{}{}
	}
}

// readLoop reads from the socket, waiting after each read until the chunk has been consumed. Its buffer grows while
// reads fill it, and shrinks again after a small read.
func (c *portableConn) readLoop() {
	buf := make([]byte, portableReadSize)
	for {
		n, err := c.sock.Read(buf)
		c.notify(func(b *connInbox) {
			if n > 0 {
				b.chunk = buf[:n]
			}
			b.readErr = err
		})
		if err != nil {
			return
		}
		if _, ok := <-c.consumed; !ok {
			return
		}
		switch {
		case n == len(buf) && n < ReadBufferSize:
			buf = make([]byte, min(4*n, ReadBufferSize))
		case n <= portableReadSize && len(buf) > portableReadSize:
			buf = make([]byte, portableReadSize)
		}
	}
}

// notify calls f with the loop's mutex held, and makes the loop visit the connection in its next iteration.
func (c *portableConn) notify(f func(b *connInbox)) {
	l := c.loop
	l.mu.Lock()
	defer l.mu.Unlock()
	f(&c.inbox)
	if !c.ready {
		c.ready, l.ready = true, append(l.ready, c)
	}
	l.wakeLocked()
}

func (c *portableConn) post(f func()) {
	c.postLoop(func() {
		if !c.closed {
			c.AwaitCommit()
			f()
		}
	})
}

func (c *portableConn) postLoop(f func()) {
	c.notify(func(*connInbox) { c.loop.posted = append(c.loop.posted, f) })
}

func (c *portableConn) borrowBuffer() {}

// trySend implements connDriver. It sends nothing, because the writer goroutine needs output that it owns.
func (c *portableConn) trySend([]byte) (n int) { return 0 }

// resume implements connDriver. It triggers an iteration, which processes any buffered input.
func (c *portableConn) resume() { c.notify(func(*connInbox) {}) }

// flushAndMaybeClose flushes the output, and closes the connection if it is closing and everything has been sent.
func (c *portableConn) flushAndMaybeClose() {
	c.flush()
	if !c.closed && c.closing && c.inFlight == 0 && c.held == nil && c.corks == 0 {
		c.close()
	}
}

// flush implements connDriver. It hands all output to a new writer goroutine, unless the previous writer is still
// running.
func (c *portableConn) flush() {
	if c.closed {
		return
	}
	if c.dependsOnLog() {
		c.gateOutput()
	}
	if c.broken {
		c.W.Buf = nil
	}
	if c.inFlight == 0 && len(c.W.Buf) > 0 && c.corks == 0 {
		out := c.W.Buf
		c.W.Buf, c.spareBuf, c.inFlight = c.spareBuf, nil, len(out)
		c.driver.wg.Go(func() { c.write(out) })
	}
	c.updateUnsent(c.inFlight)
}

// gateOutput holds back output that depends on uncommitted changes. When the commit position advances, the connection's
// loop wakes up and flushes again.
func (c *portableConn) gateOutput() {
	if committed := c.applyGate(); c.held != nil && !c.registered {
		c.registered = true
		c.driver.held.Store(c, nil)
		c.gate.Log.NotifyOnCommit(committed, func() {
			c.driver.held.Delete(c)
			c.postLoop(func() { c.registered = false })
		})
	}
}

// CloseHeldConns implements Runner.
func (d *Portable) CloseHeldConns() {
	d.held.Range(func(c, _ any) bool {
		conn := c.(*portableConn)
		conn.postLoop(func() {
			if conn.held != nil {
				conn.close()
			}
		})
		return true
	})
}

// write sends one buffer and reports its progress to the inbox.
func (c *portableConn) write(out []byte) {
	for rest := out; len(rest) > 0; {
		chunk := rest[:min(len(rest), writeChunkSize)]
		n, err := c.sock.Write(chunk)
		rest = rest[n:]
		c.notify(func(b *connInbox) {
			b.wrote, b.writeErr = b.wrote+n, err
			if len(rest) == 0 {
				b.buf = out
			}
		})
		if err != nil {
			return
		}
	}
}

// stop gives the socket up to closeGrace to accept the remaining output, and then closes it. That also limits the wait
// for a commit, which never comes if the node has been failed over.
func (c *portableConn) stop() {
	if !c.closed {
		c.closing = true
		_ = c.sock.SetWriteDeadline(time.Now().Add(closeGrace)) // only fails if the socket is already closed
		c.cancelStop = time.AfterFunc(closeGrace, func() { c.postLoop(c.close) }).Stop
	}
}

// close implements connDriver.
func (c *portableConn) close() {
	if c.closed {
		return
	}
	c.closed = true
	c.cancelStop()
	c.loop.closed++
	c.driver.sockets.remove(c.sock)
	defer c.sock.Close() // The session must end first; see Session.Closed.
	close(c.consumed)
	c.in.abandon()
	c.W.Buf, c.chunk, c.spareBuf, c.target, c.unprocessed = nil, nil, nil, nil, false
	c.dropHeld()
	c.updateUnsent(0)
	if c.session != nil {
		c.session.Closed()
	}
}

// detach implements connDriver. The reader is blocked until its last chunk is consumed, so it exits without touching
// the socket again.
func (c *portableConn) detach() (net.Conn, error) {
	sock := c.sock
	c.driver.sockets.remove(sock)
	c.sock = noSocket{}
	c.close()
	return sock, nil
}

// noSocket replaces a detached socket, so that closing the connection leaves the socket open.
type noSocket struct{ net.Conn }

// Close implements net.Conn.
func (noSocket) Close() error { return nil }

func (c *portableConn) fd() int {
	s, ok := c.sock.(syscall.Conn)
	if !ok {
		return -1
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return -1
	}
	fd := -1
	if raw.Control(func(n uintptr) { fd = int(n) }) != nil {
		return -1
	}
	return fd
}
