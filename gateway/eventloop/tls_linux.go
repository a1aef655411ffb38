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

const (
	// recordBytes is how much output is encrypted at a time, which is the size of one TLS record.
	recordBytes = 16 << 10
	// maxEncrypted limits the encrypted output that is waiting for the socket. That output exceeds one record only if a
	// client keeps requesting key updates without reading the responses.
	maxEncrypted = 4 * recordBytes
)

// tlsState is the TLS state of an epoll connection. It also acts as the non-blocking net.Conn under the tls.Conn.
type tlsState struct {
	net.Conn     // closed; only used for its addresses
	conn         *tls.Conn
	sock         int
	drained      bool   // the current read has found the socket empty
	unsent       []byte // encrypted output that the socket has not accepted
	plaintextLen int    // plaintext length of the record being sent
}

// unwrapTLS returns the socket under a connection, and its TLS state, which is nil for a plaintext connection.
func unwrapTLS(sock net.Conn) (net.Conn, *tlsState) {
	if t, ok := sock.(*tls.Conn); ok {
		if c, ok := t.NetConn().(*swappableConn); ok {
			s := &tlsState{Conn: c.Conn, conn: t}
			c.Conn = s
			return s.Conn, s
		}
	}
	return sock, nil
}

// rebind moves the TLS session onto a blocking connection and returns the tls.Conn.
func (s *tlsState) rebind(sock net.Conn) (net.Conn, error) {
	if len(s.unsent) > 0 {
		sock.Close()
		return nil, errors.New("detach connection: a TLS record is only partially sent")
	}
	s.conn.NetConn().(*swappableConn).Conn = sock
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

// Write implements net.Conn. It buffers whatever the socket does not accept, because crypto/tls cannot recover from a
// short write.
func (s *tlsState) Write(b []byte) (n int, err error) {
	if len(s.unsent) == 0 {
		n, err = tryWrite(s.sock, b)
	}
	if s.unsent = append(s.unsent, b[n:]...); len(s.unsent) > maxEncrypted {
		return 0, unix.ENOBUFS
	}
	return len(b), err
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
	s := c.tls
	if s == nil {
		return rawWrite(c.sock, b)
	}
	if s.plaintextLen == 0 {
		s.plaintextLen = min(len(b), recordBytes)
		if _, err := s.conn.Write(b[:s.plaintextLen]); err != nil {
			errno, _ = errors.AsType[unix.Errno](err)
			return 0, cmp.Or(errno, unix.EPROTO)
		}
	}
	for len(s.unsent) > 0 {
		if n, errno = rawWrite(c.sock, s.unsent); errno != 0 {
			return 0, errno
		}
		s.unsent = s.unsent[n:]
	}
	n, s.plaintextLen, s.unsent = s.plaintextLen, 0, nil
	return n, 0
}
