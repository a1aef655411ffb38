package eventloop

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// recordBytes is how much output is encrypted at a time: one record of TLS.
	recordBytes = 16 << 10
	// maxEncrypted bounds encrypted output that the socket has not taken. Beyond one record that is only answers to a client
	// who asks for new keys and does not read.
	maxEncrypted = 4 * recordBytes
)

// secured is the TLS of a loop's connection. It is also the net.Conn below the tls.Conn, and never blocks.
type tlsState struct {
	net.Conn     // closed; it has the addresses
	tls          *tls.Conn
	sock         int
	drained      bool   // the socket has no more input, as far as this read knows
	unsent       []byte // encrypted output that the socket has not taken
	plaintextLen int    // bytes of output that unsent stands for
}

// bare returns the socket of a connection, and its TLS if it has that.
func unwrapTLS(sock net.Conn) (net.Conn, *tlsState) {
	if t, ok := sock.(*tls.Conn); ok {
		if c, ok := t.NetConn().(*swappableConn); ok {
			s := &tlsState{Conn: c.Conn, tls: t}
			c.Conn = s
			return s.Conn, s
		}
	}
	return sock, nil
}

// over makes the TLS go on over a connection that blocks.
func (s *tlsState) rebind(sock net.Conn) (net.Conn, error) {
	if len(s.unsent) > 0 {
		sock.Close()
		return nil, errors.New("detach connection: a part of a TLS record is not sent")
	}
	s.tls.NetConn().(*swappableConn).Conn = sock
	return s.tls, nil
}

// Read implements net.Conn. crypto/tls keeps what it has of a record when it gets a temporary error, as EAGAIN is.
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

// Write implements net.Conn. crypto/tls cannot go on after a short write, so it keeps what the socket does not take.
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

// read is the system call, through the connection's TLS if it has that. A short read has taken all that there is.
func (c *epollConn) read(b []byte) (n int, errno unix.Errno) {
	if c.tls == nil {
		return rawRead(c.sock, b)
	}
	var err error
	for c.tls.drained = false; n < len(b) && err == nil; {
		more := 0
		more, err = c.tls.tls.Read(b[n:])
		n += more
	}
	switch {
	case err == nil:
	case err != unix.EAGAIN: // the input ends here, and the next read says so again
		c.hangup = true
	case n == 0 && c.hangup && c.tls.drained: // no further event would tell of the end
		return 0, unix.EINTR
	case n == 0:
		return 0, unix.EAGAIN
	}
	return n, 0
}

// write is the system call, through the connection's TLS if it has that. Output counts as written once the socket has its
// whole record, so after EAGAIN the next b must begin with the same bytes.
func (c *epollConn) write(b []byte) (n int, errno unix.Errno) {
	s := c.tls
	if s == nil {
		return rawWrite(c.sock, b)
	}
	if s.plaintextLen == 0 {
		s.plaintextLen = min(len(b), recordBytes)
		if _, err := s.tls.Write(b[:s.plaintextLen]); err != nil {
			return 0, unix.EPIPE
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
