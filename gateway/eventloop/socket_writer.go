package eventloop

import (
	"io"
	"net"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// Wire is where any goroutine writes to a connection that a driver reads.
type SocketWriter interface {
	// Write returns when all is written.
	io.Writer
	// Try writes what the socket takes at once.
	TryWrite(b []byte) (n int, err error)
	// HangUp ends the connection, also for who reads it.
	Disconnect()
}

// NewWire returns the wire of a connection that a driver is about to adopt.
func NewSocketWriter(sock net.Conn) SocketWriter {
	if s, ok := sock.(syscall.Conn); ok {
		if raw, err := s.SyscallConn(); err == nil {
			w := &fdWriter{underlying: underlyingConn(sock)}
			closed := raw.Control(func(fd uintptr) { w.fd, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
			if closed == nil && err == nil {
				return w
			}
		}
	}
	return connWriter{sock}
}

// beneath returns the connection over which an encrypted one goes, nil if sock is no such one.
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

// plain is a connection that is no socket, as an encrypted one.
type connWriter struct{ net.Conn }

func (connWriter) TryWrite([]byte) (int, error) { return 0, nil }

func (p connWriter) Disconnect() { p.Close() }

// socket is a descriptor of its own, which the runtime does not poll: else a thread would wake for all that comes, beside
// the loop that reads it.
type fdWriter struct {
	mu         sync.RWMutex
	fd         int      // 0: closed
	underlying net.Conn // see beneath
}

func (s *fdWriter) TryWrite(b []byte) (n int, err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.fd == 0 {
		return 0, net.ErrClosed
	}
	return tryWrite(s.fd, b)
}

func (s *fdWriter) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		n := 0
		if n, err = s.TryWrite(b[written:]); n == 0 && err == nil {
			err = s.awaitWritable()
		}
		written += n
	}
	return written, err
}

// await waits until the socket may take more.
func (s *fdWriter) awaitWritable() error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.fd == 0 {
		return net.ErrClosed
	}
	_, err := unix.Poll([]unix.PollFd{{Fd: int32(s.fd), Events: unix.POLLOUT}}, -1)
	if err == unix.EINTR {
		return nil
	}
	return err
}

func (s *fdWriter) Disconnect() {
	s.mu.RLock()
	if s.fd != 0 {
		_ = unix.Shutdown(s.fd, unix.SHUT_RDWR) // fails if the other side has done it; nobody waits any more
	}
	s.mu.RUnlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd != 0 {
		unix.Close(s.fd)
		s.fd = 0
	}
}
