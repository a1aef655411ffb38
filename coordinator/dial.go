package coordinator

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/coordinator/saga"
)

// Dial returns a saga.Dial that connects over n.
func Dial(n network.Network) saga.Dial {
	return func(host, port string, timeout time.Duration) (io.ReadWriteCloser, error) {
		c, err := network.DialTimeout(context.Background(), n, net.JoinHostPort(host, port), timeout)
		switch {
		case errors.Is(err, syscall.ECONNREFUSED):
			return refusedConn{err}, nil
		case err != nil:
			return nil, err
		}
		return &timeoutConn{c, timeout}, nil
	}
}

// DialTLS returns a saga.Dial that connects over TLS. It calls config for each connection.
func DialTLS(n network.Network, config func() (*tls.Config, error)) saga.Dial {
	return func(host, port string, timeout time.Duration) (io.ReadWriteCloser, error) {
		tlsConfig, err := config()
		if err != nil {
			return nil, err
		}
		c, err := network.DialTLS(context.Background(), n, net.JoinHostPort(host, port), tlsConfig, timeout)
		if err != nil {
			return nil, err
		}
		return &timeoutConn{c, timeout}, nil
	}
}

// refusedConn is a connection that the other side has refused. As in Redis, the error surfaces only when the connection
// is used.
type refusedConn struct{ error }

func (r refusedConn) Read([]byte) (int, error)  { return 0, r.error }
func (r refusedConn) Write([]byte) (int, error) { return 0, r.error }
func (refusedConn) Close() error                { return nil }

// timeoutConn is a connection that applies a timeout to every read and write.
type timeoutConn struct {
	net.Conn
	timeout time.Duration
}

// maxWriteChunk is the maximum number of bytes written under one deadline.
const maxWriteChunk = 64 << 10

// Read implements io.Reader.
func (c *timeoutConn) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

// Write implements io.Writer.
func (c *timeoutConn) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		if err = c.SetWriteDeadline(time.Now().Add(c.timeout)); err != nil {
			break
		}
		var n int
		n, err = c.Conn.Write(b[written:min(len(b), written+maxWriteChunk)])
		written += n
	}
	return written, err
}
