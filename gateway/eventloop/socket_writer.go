package eventloop

import (
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"

	"github.com/troupedb/troupe/actors/network"
	"golang.org/x/sys/unix"
)

// SocketWriter lets any goroutine write to a connection that a driver reads from. Calls to Write and TryWrite must
// not be concurrent, and the connection's session must neither write to it nor detach it.
type SocketWriter interface {
	// Write blocks until everything has been written.
	io.Writer
	// TryWrite writes a prefix of b without blocking. The next write must start with all of b[n:], because TLS may
	// already have encrypted and sent some of those bytes.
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

// NewSocketWriter returns a writer for sock, which the caller must release with Disconnect. Call it before a driver
// adopts the connection, and after the TLS handshake if there is one. It fails if sock is closed or the process is out
// of file descriptors.
func NewSocketWriter(sock net.Conn) (SocketWriter, error) {
	if v, ok := sock.(network.VirtualConn); ok {
		return virtualWriter{v}, nil
	}
	underlying := sock
	encrypted, transport := asTLS(sock)
	if encrypted != nil {
		underlying = transport.Conn
	}
	if _, ok := underlying.(syscall.Conn); !ok {
		return connWriter{sock}, nil
	}
	fd, err := dupSocket(underlying)
	if err != nil {
		return nil, fmt.Errorf("duplicate socket: %w", err)
	}
	w := &fdWriter{fd: fd}
	if encrypted != nil {
		w.tls = &tlsSender{conn: encrypted, tryWrite: w.tryWriteSocket}
		transport.sender = w.tls
	}
	return w, nil
}

// dupSocket returns a non-blocking duplicate of the socket's file descriptor.
func dupSocket(sock any) (fd int, err error) {
	s, ok := sock.(syscall.Conn)
	if !ok {
		return -1, fmt.Errorf("%T is not a socket", sock)
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return -1, err
	}
	var dupErr error
	if err := raw.Control(func(s uintptr) { fd, dupErr = unix.FcntlInt(s, unix.F_DUPFD_CLOEXEC, 0) }); err != nil {
		return -1, err
	}
	if dupErr != nil {
		return -1, dupErr
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		unix.Close(fd)
		return -1, err
	}
	return fd, nil
}

// connWriter is the SocketWriter for a connection without a file descriptor, which only Portable can adopt.
type connWriter struct{ net.Conn }

// TryWrite writes nothing, because a net.Conn offers no way to write without blocking.
func (connWriter) TryWrite([]byte) (int, error) { return 0, nil }

func (w connWriter) Disconnect() { w.Close() }

func (connWriter) Retransmitting() bool { return false }

func (connWriter) Unreachable() bool { return false }

// fdWriter is a SocketWriter that uses a duplicated descriptor. The descriptor is not registered with Go's network
// poller, which would otherwise wake a thread for all input that the event loop already handles.
type fdWriter struct {
	tls *tlsSender // nil for a plaintext connection

	mu sync.RWMutex
	fd int // 0 once closed
}

// TryWrite implements SocketWriter. It stops encrypting at maxWritePerIteration, because event loops call it, and a
// fast reader may never let the socket fill up.
func (w *fdWriter) TryWrite(b []byte) (written int, err error) {
	if w.tls == nil {
		return w.tryWriteSocket(b)
	}
	for written < min(len(b), maxWritePerIteration) {
		n, err := w.tls.sendRecord(b[written:])
		if n == 0 {
			return written, err
		}
		written += n
	}
	return written, nil
}

// tryWriteSocket writes as much of b as the socket accepts without blocking, and does not encrypt it.
func (w *fdWriter) tryWriteSocket(b []byte) (n int, err error) {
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

// checkSocket calls check with the descriptor and returns the result. It returns false if the socket is closed.
func (w *fdWriter) checkSocket(check func(fd int) bool) bool {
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
