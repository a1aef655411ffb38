package eventloop

import (
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"time"
)

const (
	// portableRead is what a connection reads at first; an idle one keeps it.
	portableReadSize = 1 << 10
	// readAhead is how much input of a paused connection is taken in order to
	// notice that its client hangs up. If the client sends more while it waits for a reply, a hangup is
	// noticed after the reply.
	readAhead = 1 << 20
	// writeStep is how much is written at once, so that what is unsent is known.
	writeChunkSize = 256 << 10
	// closeGrace is how long the sockets may take to accept the last output when
	// the driver is closed.
	closeGrace = 100 * time.Millisecond
)

// Portable is the driver for every system: three goroutines for a connection
// at most. One owns it and is its loop, one reads, and one writes while there
// is something to write.
type Portable struct {
	handler      Handler
	keepAlive    func() int // seconds, 0: off
	stop         chan struct{}
	wg           sync.WaitGroup
	acceptErrors AcceptErrorLog
	gate         OutputGate
	held         sync.Map // connections with output that waits for the log

	mu        sync.Mutex
	closed    bool
	listeners []net.Listener
}

// NewPortable returns a driver without listeners. keepAlive gives the TCP
// keepalive of new connections in seconds, 0 for none.
func NewPortable(o Options, h Handler, keepAlive func() int) *Portable {
	return &Portable{handler: h, keepAlive: keepAlive, stop: make(chan struct{}), gate: OutputGate{Log: o.Log}}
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
	for {
		conn, err := l.Accept()
		if err == nil {
			d.start(conn, open)
			continue
		}
		if errors.Is(err, net.ErrClosed) {
			return
		}
		d.acceptErrors.Report(err)
		select { // too many files, say: others may close theirs
		case <-d.stop:
			return
		case <-time.After(acceptBackoff):
		}
	}
}

// start serves a connection until it ends or the driver is closed.
func (d *Portable) start(conn net.Conn, open Opener) {
	c := &portableConn{driver: d, sock: conn, open: open, wake: make(chan struct{}, 1)}
	c.drv, c.gate = c, &d.gate
	c.Remote, c.Local = conn.RemoteAddr().String(), conn.LocalAddr().String()
	if _, ok := conn.(*net.UnixConn); ok {
		c.Local += ":0"
		c.Remote = c.Local
	}
	if t, ok := conn.(*net.TCPConn); ok {
		s := d.keepAlive()
		idle := time.Duration(s) * time.Second
		// A hint: a socket that does not take it still works.
		_ = t.SetKeepAliveConfig(net.KeepAliveConfig{
			Enable: s > 0, Idle: idle, Interval: max(idle/keepAliveProbes, time.Second), Count: keepAliveProbes,
		})
	}
	d.wg.Go(c.run)
}

// Refuse implements Driver.
func (d *Portable) CloseListeners() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range d.listeners {
		l.Close()
	}
	d.listeners = nil
}

// Adopt implements Driver.
func (d *Portable) Adopt(sock net.Conn, _ any, open Opener) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		sock.Close()
		return net.ErrClosed
	}
	d.start(sock, open)
	return nil
}

// Workers implements Driver.
func (d *Portable) Workers() []any { return nil }

// Close implements Driver.
func (d *Portable) Close() {
	d.mu.Lock()
	if !d.closed {
		d.closed = true
		close(d.stop)
		for _, l := range d.listeners {
			l.Close()
		}
	}
	d.mu.Unlock()
	d.wg.Wait()
}

// portableConn is a connection with its own goroutines.
type portableConn struct {
	Conn
	driver       *Portable
	sock         net.Conn
	open         Opener
	wake         chan struct{} // something is in box
	consumed     chan struct{} // what was read has been taken
	ioGoroutines sync.WaitGroup
	chunk        []byte // what was read and is not taken, the reader's memory
	free         []byte // an output buffer that is not in use
	inFlight     int    // bytes that the writer has, as of its last report

	mu         sync.Mutex
	inbox      connInbox
	loopExited bool // the connection has ended, and no goroutine is its owner
}

// box is what other goroutines have for the owner.
type connInbox struct {
	posted []func()
	chunk  []byte
	eof    bool // no more input, or a failed socket
	failed bool
	wrote  int    // bytes written
	buf    []byte // the writer has ended and gives it back
}

// run is the owner: a turn after another.
func (c *portableConn) run() {
	h := c.driver.handler
	c.worker = h.NewWorker()
	c.consumed = make(chan struct{}, 1)
	c.session = c.open(&c.Conn, c.worker)
	if c.session == nil {
		c.closing = true
	}
	c.flushAndMaybeClose()
	if !c.closed {
		c.ioGoroutines.Go(c.readLoop)
	}
	for !c.closed {
		h.EndIteration(c.worker)
		select {
		case <-c.wake:
			c.iterate()
		case <-c.driver.stop:
			c.finalFlush()
			c.close()
		}
	}
	h.EndIteration(c.worker)
	c.drainPosted()
	c.ioGoroutines.Wait()
}

// linger is the owner of a connection that has ended, until nothing is posted. Sagas that its client has begun go on that way, and
// give their locks back.
func (c *portableConn) drainPosted() {
	for {
		c.mu.Lock()
		posted := c.inbox.posted
		c.inbox.posted, c.loopExited = nil, len(posted) == 0
		c.mu.Unlock()
		if len(posted) == 0 {
			return
		}
		for _, f := range posted {
			f()
		}
		c.driver.handler.EndIteration(c.worker)
	}
}

// turn takes what is in the box and works on it.
func (c *portableConn) iterate() {
	c.mu.Lock()
	got := c.inbox
	c.inbox = connInbox{}
	c.mu.Unlock()
	c.inFlight -= got.wrote
	if got.buf != nil && cap(got.buf) <= portableReadSize {
		c.free = got.buf[:0]
	}
	if got.chunk != nil {
		c.chunk = got.chunk
	}
	c.hangup = c.hangup || got.eof
	if got.failed {
		c.close()
	}
	for _, f := range got.posted {
		f()
	}
	if !c.closed {
		c.process()
	}
}

// work gives the session what it has not seen, until it has all or must stop.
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
	switch {
	case c.closed:
	case c.closing:
		c.releaseChunk() // a socket closed over unread input takes back the last reply
	case !c.hangup:
		c.bufferWhilePaused()
	case c.paused && c.CloseOnHangup:
		c.close()
	case !c.inputBlocked(c.inFlight):
		c.closing = true
		c.flushAndMaybeClose()
	}
}

// lookAhead takes input of a paused connection out of the reader's way.
func (c *portableConn) bufferWhilePaused() {
	if c.paused && c.CloseOnHangup && c.chunk != nil && c.target == nil && len(c.in) < readAhead {
		c.in = append(c.in, c.chunk...)
		c.unprocessed = true
		c.releaseChunk()
	}
}

// release lets the reader go on.
func (c *portableConn) releaseChunk() {
	if c.chunk != nil {
		c.chunk = nil
		c.consumed <- struct{}{}
	}
}

// reader reads as long as what it has read is taken. Its buffer grows for a
// client that fills it, and shrinks when that is over.
func (c *portableConn) readLoop() {
	buf := make([]byte, portableReadSize)
	for {
		n, err := c.sock.Read(buf)
		c.notify(func(b *connInbox) {
			if n > 0 {
				b.chunk = buf[:n]
			}
			b.eof = b.eof || err != nil
			b.failed = b.failed || err != nil && err != io.EOF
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

// tell puts something into the owner's box.
func (c *portableConn) notify(f func(b *connInbox)) {
	c.mu.Lock()
	f(&c.inbox)
	c.mu.Unlock()
	select {
	case c.wake <- struct{}{}:
	default: // it is awake already
	}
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
	exited := false
	c.notify(func(b *connInbox) { b.posted, exited, c.loopExited = append(b.posted, f), c.loopExited, false })
	if exited {
		go c.drainPosted()
	}
}

func (c *portableConn) borrowBuffer() {}

// resume implements connDriver: the turn goes on with what is unread.
func (c *portableConn) resume() { c.notify(func(*connInbox) {}) }

// settle sends what was written and ends a connection that has sent its last.
func (c *portableConn) flushAndMaybeClose() {
	c.flush()
	if !c.closed && c.closing && c.inFlight == 0 && c.held == nil {
		c.close()
	}
}

// flush implements connDriver: the writer gets all there is, unless it is busy.
func (c *portableConn) flush() {
	if c.closed {
		return
	}
	if c.dependsOnLog() {
		c.gateOutput()
	}
	if c.inFlight == 0 && len(c.W.Buf) > 0 {
		out := c.W.Buf
		c.W.Buf, c.free, c.inFlight = c.free, nil, len(out)
		c.ioGoroutines.Go(func() { c.write(out) })
	}
	c.updateUnsent(c.inFlight)
}

// withhold keeps back what must not leave yet, and sees to it that it is looked at again: a
// turn flushes.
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

// GiveUp implements Driver.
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

// write sends one buffer.
func (c *portableConn) write(out []byte) {
	for rest := out; len(rest) > 0; {
		step := rest[:min(len(rest), writeChunkSize)]
		n, err := c.sock.Write(step)
		rest = rest[n:]
		c.notify(func(b *connInbox) {
			b.wrote += n
			b.failed = b.failed || err != nil
			if len(rest) == 0 {
				b.buf = out
			}
		})
		if err != nil {
			return
		}
	}
}

// lastOutput does what was posted and lets the socket take what it still does.
func (c *portableConn) finalFlush() {
	_ = c.sock.SetWriteDeadline(time.Now().Add(closeGrace)) // if it cannot be set, the socket is gone
	c.closing = true
	for c.iterate(); !c.closed; c.iterate() {
		<-c.wake
	}
}

// shut implements connDriver.
func (c *portableConn) close() {
	if c.closed {
		return
	}
	c.closed = true
	c.sock.Close()
	close(c.consumed)
	c.W.Buf, c.in, c.chunk, c.free, c.target, c.unprocessed = nil, nil, nil, nil, nil, false
	c.dropHeld()
	c.updateUnsent(0)
	if c.session != nil {
		c.session.Closed()
	}
}

// detach implements connDriver. The reader waits until its last input is taken, and ends then.
func (c *portableConn) detach() (net.Conn, error) {
	sock := c.sock
	c.sock = noSocket{}
	c.close()
	return sock, nil
}

// noSocket is in the place of a socket that others have now.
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
