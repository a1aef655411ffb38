package eventloop

import (
	"net"
	"net/netip"
	"os"
	"unsafe"

	"github.com/troupedb/troupe/shard/data/bulk"
	"golang.org/x/sys/unix"
)

// epollConn is a connection that is served by an epoll loop.
type epollConn struct {
	Conn
	loop              *loop
	sock              int
	tls               *tlsState // nil for plaintext connections
	index, generation int32     // position in loop.conns, and a number that detects reuse of that position
	batchInput        []byte    // input that serveBatch has read into loop.readBuf
	readable          bool      // the socket may have unread bytes
	queued            bool      // the connection is in loop.pending
	ownsBuf           bool      // W.Buf is a private buffer that holds unsent output
	privateBuf        []byte    // pooled memory that W.Buf may refer to while ownsBuf is set
}

// A connection with at least longRequestSize bytes of an incomplete request reads up to longReadSize bytes at once. Its
// next requests are probably long too, and every read that ends within one causes a copy.
const (
	longRequestSize = 4 << 10
	longReadSize    = 256 << 10
)

// maxDiscard is how much unread input is discarded before a connection is closed. Closing a socket with unread input
// resets the connection, which can drop the final reply. A client that has sent more than this may lose that reply.
const maxDiscard = 1 << 20

func (l *loop) accept(ln listener) {
	for range acceptBatch {
		fd, sa, err := unix.Accept4(ln.fd, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
		switch err {
		case nil:
		case unix.EINVAL: // The socket has been severed, and would be reported as ready in every iteration.
			l.pauseAccept(ln.fd)
			return
		case unix.EMFILE, unix.ENFILE, unix.ENOBUFS, unix.ENOMEM:
			l.driver.acceptErrors.Report(err)
			l.pauseAccept(ln.fd)
			return
		default:
			return // the queue is empty or a connection was aborted; the next iteration retries
		}
		d := l.driver
		target := d.loops[int(d.next.Add(1))%len(d.loops)]
		if target == l {
			l.open(fd, sa, nil, ln.open)
		} else if !target.post(func() { target.open(fd, sa, nil, ln.open) }) {
			unix.Close(fd)
		}
	}
}

// open adds a connection to the loop and creates its session. sa is the client's address, or nil to look it up from the
// socket.
func (l *loop) open(fd int, sa unix.Sockaddr, tls *tlsState, open Opener) {
	if l.closed {
		unix.Close(fd)
		return
	}
	// These options only reduce latency and detect dead peers. The socket works without them, so errors are ignored.
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	if s := l.driver.keepAlive(); s > 0 {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, s)
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, max(s/keepAliveProbes, 1))
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPCNT, keepAliveProbes)
	}
	l.lastGeneration = max(l.lastGeneration+1, 1) // 0 is reserved for descriptors that are not connections
	c := &epollConn{loop: l, sock: fd, generation: l.lastGeneration}
	c.drv, c.worker, c.gate, c.loopFlushesLog = c, l.worker, &l.driver.gate, true
	if tls != nil {
		c.tls, tls.sock = tls, fd
		c.readable = true // the handshake may have buffered input
	}
	if sa == nil {
		sa, _ = unix.Getpeername(fd) // on failure the client has no address and is treated as untrusted
	}
	c.Remote = formatAddr(sa)
	if sa == nil && tls != nil {
		c.Remote = tls.RemoteAddr().String() // the client has reset the connection since its handshake
	}
	if local, err := unix.Getsockname(fd); err == nil {
		c.Local = formatAddr(local)
		if _, ok := local.(*unix.SockaddrUnix); ok {
			c.Remote = c.Local
		}
	}
	c.borrowBuffer()
	c.session = open(&c.Conn, l.worker)
	l.add(c)
	if c.session == nil {
		c.closing = true
	}
	c.flushAndRequeue()
	if !c.closed && l.register(fd, allEvents, c.index, c.generation) != nil {
		c.close() // the kernel is out of memory for the epoll set
	}
}

func formatAddr(sa unix.Sockaddr) string {
	switch a := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port)).String()
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr).Unmap(), uint16(a.Port)).String()
	case *unix.SockaddrUnix:
		return a.Name + ":0"
	}
	return noAddress
}

func (c *epollConn) fd() int { return c.sock }

func (c *epollConn) post(f func()) {
	c.loop.post(func() {
		if !c.closed {
			c.borrowBuffer()
			c.AwaitCommit()
			c.loop.serving = c
			f()
			c.loop.serving = nil
			if !c.closed {
				c.flushAndRequeue()
			}
		}
	})
}

func (c *epollConn) postLoop(f func()) { c.loop.post(f) }

// handleEvents handles the epoll events reported for the socket.
func (c *epollConn) handleEvents(events uint32) {
	// A Unix socket reports EPOLLHUP as soon as the client closes it, even if its last commands are still unread.
	if events&unix.EPOLLERR != 0 || events&unix.EPOLLHUP != 0 && !c.IsUnix() {
		if !c.FinishInput {
			c.close()
			return
		}
		c.markBroken()
		events |= unix.EPOLLOUT // discard the unsent output
	}
	if events&unix.EPOLLRDHUP != 0 {
		c.hangup = true
	}
	if events&(unix.EPOLLIN|unix.EPOLLRDHUP) != 0 {
		c.readable = true
	}
	if events&unix.EPOLLOUT != 0 && c.ownsBuf {
		c.flush()
		if c.closed {
			return
		}
	}
	c.process()
}

// markBroken records that the client has gone. The socket still returns the input that arrived before, but raises no
// further events.
func (c *epollConn) markBroken() { c.broken, c.hangup, c.readable = true, true, true }

// process passes buffered input, or the result of one read, to the session and sends the replies.
func (c *epollConn) process() {
	if c.processInput() {
		c.flushAndRequeue()
	}
}

// processInput passes buffered input, or the result of one read, to the session without sending the replies. It returns
// false if the connection has ended.
func (c *epollConn) processInput() bool {
	fresh := c.batchInput
	c.batchInput = nil
	switch {
	case !c.inputBlocked(0):
		if len(fresh) == 0 && !c.unprocessed && c.readable && c.target == nil {
			var ok bool
			if fresh, ok = c.readInput(); !ok {
				return false
			}
		}
		if c.unprocessed || len(fresh) > 0 {
			c.borrowBuffer()
			c.serve(fresh)
		}
		if c.target != nil && c.readable && !c.closed && !c.inputBlocked(0) {
			return c.readIntoTarget()
		}
	case len(fresh) > 0: // The connection became blocked after serveBatch read this input.
		c.in.append(fresh)
		c.unprocessed = true
	}
	return !c.closed
}

// serve delivers input to the session, and records the connection in loop.serving for panic recovery.
func (c *epollConn) serve(fresh []byte) {
	c.loop.serving = c
	c.deliver(fresh)
	c.loop.serving = nil
}

// readInput reads from the socket once. If the connection has unconsumed input, the new input goes directly behind it.
// Otherwise it is returned in fresh, which is part of the loop's read buffer. ok is false if the connection has ended.
func (c *epollConn) readInput() (fresh []byte, ok bool) {
	size, n := ReadBufferSize, 0
	switch {
	case c.shortRead:
		size = shortReadSize
	case c.in.len() >= longRequestSize:
		size = longReadSize
	}
	if c.in.len() == 0 {
		n, ok = c.receive(c.loop.readBuf[:size])
		fresh = c.loop.readBuf[:n]
	} else if n, ok = c.receive(c.in.space(size)); ok {
		c.in.extend(n)
		c.unprocessed = n > 0
		if n == 0 {
			c.in.consume(0)
		}
	}
	c.shortRead = c.shortRead && n == 0
	return fresh, ok
}

// readIntoTarget reads into the session's ReadTarget. It returns false if the connection has ended.
func (c *epollConn) readIntoTarget() bool {
	target := c.target
	n, ok := c.receive(target.Buf[target.Filled:])
	if !ok {
		return false
	}
	if target.advance(n) {
		c.target = nil
		c.borrowBuffer()
		c.serve(nil)
	}
	return !c.closed
}

// receive reads into buf. ok is false if the connection has ended.
func (c *epollConn) receive(buf []byte) (n int, ok bool) {
	n, errno := c.read(buf)
	switch {
	case errno == unix.EAGAIN || errno == unix.EINTR:
		c.readable = errno == unix.EINTR
		return 0, true
	case errno != 0:
		c.close()
		return 0, false
	case n == 0:
		c.readable, c.closing = false, true
		c.flush()
		return 0, false
	}
	// A short read means that the socket is drained, and new data will raise a new event. An EOF that was reported
	// together with this data raises no further event, so keep reading after a hangup.
	c.readable = n == len(buf) || c.hangup
	return n, true
}

// flushAndRequeue sends the output, and requeues the connection if it has unprocessed input.
func (c *epollConn) flushAndRequeue() {
	c.flush()
	if c.closed {
		return
	}
	c.reportHangup()
	if c.abandoned() {
		c.close()
		return
	}
	if !c.inputBlocked(0) {
		c.resume()
	}
}

// resume implements connDriver.
func (c *epollConn) resume() {
	if c.unprocessed || c.readable {
		c.requeue()
	}
}

// requeue makes the loop process the connection again without waiting for an event.
func (c *epollConn) requeue() {
	if !c.queued && !c.closed {
		c.queued = true
		c.loop.pending.add(c)
	}
}

// borrowBuffer implements connDriver. Only one connection at a time uses the shared buffer.
func (c *epollConn) borrowBuffer() {
	if !c.ownsBuf && cap(c.W.Buf) == 0 {
		c.W.Buf, c.loop.writeBuf = c.loop.writeBuf[:0], nil
	}
}

// flush implements connDriver.
func (c *epollConn) flush() {
	if c.closed {
		return
	}
	if c.dependsOnLog() {
		c.gateOutput()
	}
	sent := 0
	for sent < len(c.W.Buf) && c.corks == 0 && !c.broken {
		// Sending a short remainder is cheaper than copying it.
		if sent >= maxWritePerIteration && (c.ownsBuf || len(c.W.Buf) > 2*maxWritePerIteration) {
			c.requeue()
			break
		}
		n, errno := c.write(c.W.Buf[sent:min(sent+maxWritePerIteration, len(c.W.Buf))])
		if errno == unix.EINTR {
			continue
		}
		if errno == unix.EAGAIN {
			break
		}
		if errno == 0 {
			sent += n
			continue
		}
		if !c.FinishInput || !clientHasGone(errno) {
			c.close()
			return
		}
		c.markBroken()
		c.requeue()
	}
	if c.broken {
		sent = len(c.W.Buf)
	}
	wasFull := c.ownsBuf && len(c.W.Buf) >= SoftOutputLimit
	c.consumeOutput(sent)
	if len(c.W.Buf) == 0 && c.held == nil && c.closing {
		c.discardInput()
		c.close()
		return
	}
	if wasFull && !c.inputBlocked(0) {
		c.resume()
	}
}

// trySend implements connDriver. It leaves errors to the next flush, which meets them again. It sends nothing over TLS,
// where a write that was cut short must be continued from W.
func (c *epollConn) trySend(b []byte) (n int) {
	if c.tls != nil {
		return 0
	}
	n, errno := rawWrite(c.sock, b[:min(len(b), maxWritePerIteration)])
	if errno != 0 {
		return 0
	}
	return n
}

// consumeOutput removes n sent bytes from the output. Any remainder moves to a private buffer. Later calls reslice that
// buffer, so that long output is not copied after every write.
func (c *epollConn) consumeOutput(n int) {
	rest := c.W.Buf[n:]
	switch {
	case len(rest) == 0:
		c.returnBuffer()
	case !c.ownsBuf && cap(c.W.Buf) > maxRetainedWriteBuf && len(rest) > cap(c.W.Buf)/4:
		c.W.Buf, c.ownsBuf = rest, true // too large for the loop to retain anyway
	case !c.ownsBuf:
		private := bulk.AppendPooled(nil, rest)
		c.returnBuffer()
		c.W.Buf, c.privateBuf, c.ownsBuf = private, private, true
	default:
		c.W.Buf = rest
	}
	c.updateUnsent(0)
}

// returnBuffer returns a borrowed buffer to the loop, or a private buffer to the pool.
func (c *epollConn) returnBuffer() {
	if !c.ownsBuf && cap(c.W.Buf) <= maxRetainedWriteBuf && cap(c.W.Buf) > cap(c.loop.writeBuf) {
		c.loop.writeBuf = c.W.Buf[:0]
	}
	bulk.Put(c.privateBuf)
	c.W.Buf, c.privateBuf, c.ownsBuf = nil, nil, false
}

// discardInput reads and drops up to maxDiscard bytes from the socket.
func (c *epollConn) discardInput() {
	for left := maxDiscard; left > 0 && c.readable; left -= len(c.loop.readBuf) {
		n, errno := rawRead(c.sock, c.loop.readBuf)
		c.readable = errno == 0 && n == len(c.loop.readBuf)
	}
}

// close implements connDriver.
func (c *epollConn) close() {
	if c.closed {
		return
	}
	c.closed = true
	c.loop.closesInProgress++
	c.loop.remove(c)
	// The session must end before the socket closes; see Session.Closed.
	defer c.closeSocket()
	c.privateBuf = nil // not recycled, because the session may be in the middle of a reply
	c.returnBuffer()
	c.dropHeld()
	c.updateUnsent(0)
	c.in.abandon()
	c.target, c.unprocessed = nil, false
	if c.session != nil {
		c.session.Closed()
	}
	c.loop.closesInProgress--
}

func (c *epollConn) closeSocket() {
	if c.tls != nil {
		_ = c.tls.conn.CloseWrite() // best effort: close_notify tells the client that the output was not truncated
	}
	c.loop.driver.closeSocket(c.sock)
}

// detach implements connDriver.
func (c *epollConn) detach() (net.Conn, error) {
	defer c.close()
	fd, err := unix.FcntlInt(uintptr(c.sock), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	// Both descriptors refer to the same socket, so closing c.sock would not remove it from the epoll set. The error is
	// ignored because a connection that is still being opened is not registered yet.
	_ = unix.EpollCtl(c.loop.epfd, unix.EPOLL_CTL_DEL, c.sock, nil)
	f := os.NewFile(uintptr(fd), "")
	defer f.Close()
	sock, err := net.FileConn(f)
	if tls := c.tls; tls != nil && err == nil {
		c.tls = nil
		return tls.rebind(sock)
	}
	return sock, err
}

// rawRead and rawWrite use raw system calls that bypass the Go scheduler, which is safe because the sockets never
// block. They call recvfrom and sendto, which skip the kernel's VFS layer, unlike read and write.
func rawRead(fd int, b []byte) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))),
		uintptr(len(b)), 0, 0, 0)
	return int(n), errno
}

func rawWrite(fd int, b []byte) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))),
		uintptr(len(b)), unix.MSG_NOSIGNAL, 0, 0)
	return int(n), errno
}
