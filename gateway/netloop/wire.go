package netloop

import (
	"io"
	"net"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// Wire is where any goroutine writes to a connection that a driver reads.
type Wire interface {
	// Write returns when all is written.
	io.Writer
	// Try writes what the socket takes at once.
	Try(b []byte) (n int, err error)
	// HangUp ends the connection, also for who reads it.
	HangUp()
}

// NewWire returns the wire of a connection that a driver is about to adopt.
func NewWire(sock net.Conn) Wire {
	if s, ok := sock.(syscall.Conn); ok {
		if raw, err := s.SyscallConn(); err == nil {
			w := &socket{below: beneath(sock)}
			closed := raw.Control(func(fd uintptr) { w.fd, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
			if closed == nil && err == nil {
				return w
			}
		}
	}
	return plain{sock}
}

// beneath returns the connection over which an encrypted one goes, nil if sock is no such one.
func beneath(sock net.Conn) net.Conn {
	encrypted, ok := sock.(interface{ NetConn() net.Conn })
	if !ok {
		return nil
	}
	if c, ok := encrypted.NetConn().(*carrier); ok {
		return c.Conn
	}
	return encrypted.NetConn()
}

// plain is a connection that is no socket, as an encrypted one.
type plain struct{ net.Conn }

func (plain) Try([]byte) (int, error) { return 0, nil }

func (p plain) HangUp() { p.Close() }

// socket is a descriptor of its own, which the runtime does not poll: else a thread would wake for all that comes, beside
// the loop that reads it.
type socket struct {
	using sync.RWMutex
	fd    int      // 0: closed
	below net.Conn // see beneath
}

func (s *socket) Try(b []byte) (n int, err error) {
	s.using.RLock()
	defer s.using.RUnlock()
	if s.fd == 0 {
		return 0, net.ErrClosed
	}
	return writeNow(s.fd, b)
}

func (s *socket) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		n := 0
		if n, err = s.Try(b[written:]); n == 0 && err == nil {
			err = s.await()
		}
		written += n
	}
	return written, err
}

// await waits until the socket may take more.
func (s *socket) await() error {
	s.using.RLock()
	defer s.using.RUnlock()
	if s.fd == 0 {
		return net.ErrClosed
	}
	_, err := unix.Poll([]unix.PollFd{{Fd: int32(s.fd), Events: unix.POLLOUT}}, -1)
	if err == unix.EINTR {
		return nil
	}
	return err
}

func (s *socket) HangUp() {
	s.using.RLock()
	if s.fd != 0 {
		_ = unix.Shutdown(s.fd, unix.SHUT_RDWR) // fails if the other side has done it; nobody waits any more
	}
	s.using.RUnlock()
	s.using.Lock()
	defer s.using.Unlock()
	if s.fd != 0 {
		unix.Close(s.fd)
		s.fd = 0
	}
}
