package eventloop

import (
	"cmp"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// tlsState is the TLS state of an epoll connection. It also acts as the non-blocking net.Conn under the tls.Conn.
type tlsState struct {
	net.Conn // closed; only used for its addresses
	conn     *tls.Conn
	sock     int
	drained  bool // the current read has found the socket empty
	sender   *tlsSender
}

// unwrapTLS returns the socket under a connection, and its TLS state, which is nil for a plaintext connection.
func unwrapTLS(sock net.Conn) (net.Conn, *tlsState) {
	conn, transport := asTLS(sock)
	if conn == nil {
		return sock, nil
	}
	s := &tlsState{Conn: transport.Conn, conn: conn}
	if transport.sender == nil { // Otherwise a SocketWriter sends the output, and may already be in use.
		transport.sender = &tlsSender{conn: conn, tryWrite: func(b []byte) (int, error) { return tryWrite(s.sock, b) }}
	}
	transport.Conn, s.sender = s, transport.sender
	return s.Conn, s
}

// rebind moves the TLS session onto a blocking connection and returns the tls.Conn.
func (s *tlsState) rebind(sock net.Conn) (net.Conn, error) {
	if len(s.sender.unsent) > 0 {
		sock.Close()
		return nil, errors.New("detach connection: a TLS record is only partially sent")
	}
	*s.conn.NetConn().(*swappableConn) = swappableConn{Conn: sock}
	return s.conn, nil
}

// Read implements net.Conn. Returning EAGAIN is safe, because crypto/tls keeps a partial record across temporary
// errors.
func (s *tlsState) Read(b []byte) (int, error) {
	if s.drained {
		return 0, unix.EAGAIN
	}
	switch n, errno := rawRead(s.sock, b); {
	case errno == unix.EINTR:
		return s.Read(b)
	case errno != 0:
		return 0, errno
	case n == 0:
		return 0, io.EOF
	default:
		s.drained = n < len(b)
		return n, nil
	}
}

// SetWriteDeadline implements net.Conn.
func (*tlsState) SetWriteDeadline(time.Time) error { return nil }

// read reads from the socket without blocking, and decrypts the data if the connection uses TLS. A short read means
// that no more input is available.
func (c *epollConn) read(b []byte) (n int, errno unix.Errno) {
	if c.tls == nil {
		return rawRead(c.sock, b)
	}
	var err error
	for c.tls.drained = false; n < len(b) && err == nil; {
		decrypted := 0
		decrypted, err = c.tls.conn.Read(b[n:])
		n += decrypted
	}
	switch {
	case err == nil:
	case err != unix.EAGAIN: // the input has ended, and the next read will report that again
		c.hangup = true
	case n == 0 && c.hangup && c.tls.drained: // no further event would signal EOF, so force a retry
		return 0, unix.EINTR
	case n == 0:
		return 0, unix.EAGAIN
	}
	return n, 0
}

// write writes to the socket without blocking, and encrypts the data if the connection uses TLS. With TLS, bytes only
// count as written once the socket has accepted their whole record, so after EAGAIN the next call must start with the
// same bytes.
func (c *epollConn) write(b []byte) (n int, errno unix.Errno) {
	if c.tls == nil {
		return rawWrite(c.sock, b)
	}
	n, err := c.tls.sender.sendRecord(b)
	switch {
	case err != nil:
		errno, _ = errors.AsType[unix.Errno](err)
		return 0, cmp.Or(errno, unix.EPROTO)
	case n == 0:
		return 0, unix.EAGAIN
	}
	return n, 0
}
