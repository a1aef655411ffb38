package eventloop

import (
	"io"
	"net"
	"sync"
	"syscall"

	"github.com/troupedb/troupe/actors/network"
	"golang.org/x/sys/unix"
)

// SocketWriter lets any goroutine write to a connection that a driver reads from.
type SocketWriter interface {
	// Write blocks until everything has been written.
	io.Writer
	// TryWrite writes as much of b as the socket accepts without blocking.
	TryWrite(b []byte) (n int, err error)
	// Disconnect shuts the connection down, including for the driver that reads from it.
	Disconnect()
	// Retransmitting reports whether the kernel has retransmitted data and still has no acknowledgement. That means the
	// remote machine or the network path is down, because a machine still acknowledges packets while its process is
	// busy or paused. Detection takes at least 200 ms, and only works on Linux.
	Retransmitting() bool
	// Unreachable reports whether the remote machine has stopped acknowledging data. It only works on Linux.
	Unreachable() bool
}

// NewSocketWriter returns a writer for sock. Call it before a driver adopts the connection.
func NewSocketWriter(sock net.Conn) SocketWriter {
	if v, ok := sock.(network.VirtualConn); ok {
		return virtualWriter{v}
	}
	if s, ok := sock.(syscall.Conn); ok {
		if raw, err := s.SyscallConn(); err == nil {
			w := &fdWriter{underlying: underlyingConn(sock)}
			controlErr := raw.Control(func(fd uintptr) { w.fd, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
			if controlErr == nil && err == nil {
				return w
			}
		}
	}
	return connWriter{sock}
}

// underlyingConn returns the transport under an encrypted connection, or nil if sock is not encrypted.
func underlyingConn(sock net.Conn) net.Conn {
	encrypted, ok := sock.(interface{ NetConn() net.Conn })
	if !ok {
		return nil
	}
	if c, ok := encrypted.NetConn().(*swappableConn); ok {
		return c.Conn
	}
	return encrypted.NetConn()
}

// connWriter is the SocketWriter for a connection without a file descriptor, such as a tls.Conn.
type connWriter struct{ net.Conn }

// TryWrite writes nothing, because a net.Conn offers no way to write without blocking.
func (connWriter) TryWrite([]byte) (int, error) { return 0, nil }

func (w connWriter) Disconnect() { w.Close() }

func (w connWriter) Retransmitting() bool { return checkSocket(underlyingConn(w.Conn), retransmitting) }

func (w connWriter) Unreachable() bool { return checkSocket(underlyingConn(w.Conn), unreachable) }

// checkSocket calls check with the descriptor of c and returns the result. It returns false if c is nil or closed, or
// has no descriptor.
func checkSocket(c net.Conn, check func(fd int) bool) (result bool) {
	if c, ok := c.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { result = check(int(fd)) }) // fails if the connection is closed
		}
	}
	return result
}

// fdWriter is a SocketWriter that uses a duplicated descriptor. The descriptor is not registered with Go's network
// poller, which would otherwise wake a thread for all input that the event loop already handles.
type fdWriter struct {
	mu         sync.RWMutex
	fd         int      // 0 once closed
	underlying net.Conn // see underlyingConn
}

func (w *fdWriter) TryWrite(b []byte) (n int, err error) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	if w.fd == 0 {
		return 0, net.ErrClosed
	}
	return tryWrite(w.fd, b)
}

func (w *fdWriter) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		n := 0
		if n, err = w.TryWrite(b[written:]); n == 0 && err == nil {
			err = w.awaitWritable()
		}
		written += n
	}
	return written, err
}

// awaitWritable blocks until the socket may accept more data.
func (w *fdWriter) awaitWritable() error {
	w.mu.RLock()
	defer w.mu.RUnlock()
	if w.fd == 0 {
		return net.ErrClosed
	}
	_, err := unix.Poll([]unix.PollFd{{Fd: int32(w.fd), Events: unix.POLLOUT}}, -1)
	if err == unix.EINTR {
		return nil
	}
	return err
}

func (w *fdWriter) Retransmitting() bool { return w.checkSocket(retransmitting) }

func (w *fdWriter) Unreachable() bool { return w.checkSocket(unreachable) }

// checkSocket calls check with the descriptor of the network socket and returns the result. It returns false if the
// socket is closed.
func (w *fdWriter) checkSocket(check func(fd int) bool) bool {
	if w.underlying != nil {
		return checkSocket(w.underlying, check)
	}
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.fd != 0 && check(w.fd)
}

func (w *fdWriter) Disconnect() {
	w.mu.RLock()
	if w.fd != 0 {
		_ = unix.Shutdown(w.fd, unix.SHUT_RDWR) // unblocks writers; fails harmlessly if the peer has disconnected
	}
	w.mu.RUnlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.fd != 0 {
		unix.Close(w.fd)
		w.fd = 0
	}
}
