package eventloop

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/eventloop/connlimit"
)

// TLS handshakes are slow and crypto/tls cannot suspend them, so each one runs on its own goroutine. A driver then
// adopts the connection, and its event loop encrypts and decrypts inline (see tlsState and tlsSender).

const (
	// handshakeTimeout is the time limit for a TLS handshake.
	handshakeTimeout = 10 * time.Second
	// MaxHandshakes is the maximum number of concurrent handshakes, unless TLSServer.Pending sets a lower limit.
	MaxHandshakes = 4096
	// HandshakeGrace is how long a handshake may run before it can be evicted in favor of a new connection.
	HandshakeGrace = time.Second
)

// swappableConn is the transport under a tls.Conn. It lets an event loop switch to a non-blocking transport after the
// handshake.
type swappableConn struct {
	net.Conn
	sender *tlsSender // if it is not nil, it takes the output instead of Conn
}

// Write implements net.Conn.
func (c *swappableConn) Write(b []byte) (int, error) {
	if c.sender != nil {
		return c.sender.writeEncrypted(b)
	}
	return c.Conn.Write(b)
}

// asTLS returns a connection from TLSClient or TLSServerConn with its transport. Both are nil for any other connection.
func asTLS(sock net.Conn) (*tls.Conn, *swappableConn) {
	if conn, ok := sock.(*tls.Conn); ok {
		if transport, ok := conn.NetConn().(*swappableConn); ok {
			return conn, transport
		}
	}
	return nil, nil
}

// TLSClient returns a client-side TLS connection that a driver can adopt after the handshake.
func TLSClient(sock net.Conn, config *tls.Config) *tls.Conn {
	return tls.Client(&swappableConn{Conn: sock}, config)
}

// TLSServerConn returns a server-side TLS connection that a driver can adopt after the handshake.
func TLSServerConn(sock net.Conn, config *tls.Config) *tls.Conn {
	return tls.Server(&swappableConn{Conn: sock}, config)
}

// TLSServer accepts TLS connections and hands them to a Driver. Its callbacks may be called from any goroutine.
type TLSServer struct {
	// Config returns the configuration for one handshake.
	Config func() *tls.Config
	// OpenerFor returns the opener for a client that presented the given valid certificate. Open is used for all other
	// clients.
	OpenerFor func(*x509.Certificate) Opener
	Open      Opener
	// OnError is called when a handshake fails.
	OnError func(remote string, err error)
	// Pending limits the number of concurrent handshakes, and may be shared by several listeners. If it is nil, Serve
	// creates a pool for its listener.
	Pending *connlimit.Pool
}

// Serve accepts connections on l and hands them to d after the handshake. It returns once l is closed and all
// handshakes have finished.
func (s TLSServer) Serve(d Driver, l net.Listener) {
	ctx, cancel := context.WithCancel(context.Background())
	var handshakes sync.WaitGroup
	defer handshakes.Wait()
	defer cancel()
	var acceptErrors AcceptErrorLog
	if s.Pending == nil {
		s.Pending = connlimit.New(MaxHandshakes, HandshakeGrace)
	}
	for {
		switch sock, err := l.Accept(); {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // probably out of file descriptors; wait for some to be closed
			acceptErrors.Report(err)
			time.Sleep(acceptBackoff)
		default:
			pending := s.Pending.Admit(sock)
			handshakes.Go(func() {
				if err := s.accept(ctx, d, pending); err != nil && ctx.Err() == nil {
					s.OnError(sock.RemoteAddr().String(), err)
				}
			})
		}
	}
}

func (s TLSServer) accept(ctx context.Context, d Driver, pending *connlimit.Conn) error {
	sock := pending.Conn
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	c := TLSServerConn(sock, s.Config())
	if err := c.HandshakeContext(ctx); err != nil {
		if headerErr, ok := errors.AsType[tls.RecordHeaderError](err); ok && headerErr.Conn != nil {
			_, _ = sock.Write(
				[]byte("-ERR this port requires TLS: connect with TLS, for example with redis-cli --tls\r\n"))
		}
		pending.Close()
		return err
	}
	if !pending.Release() {
		return net.ErrClosed // evicted just as the handshake finished
	}
	if chains := c.ConnectionState().VerifiedChains; len(chains) > 0 {
		return adoptRoundRobin(d, c, s.OpenerFor(chains[0][0]))
	}
	return adoptRoundRobin(d, c, s.Open)
}
