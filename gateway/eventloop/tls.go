package eventloop

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/connlimit"
)

// TLS. A handshake is long and crypto/tls cannot suspend one, so it has a goroutine. Then a driver adopts the connection,
// and an event loop encrypts and decrypts as it writes and reads (tls_linux.go).

const (
	// handshakeWait is how long a handshake may take.
	handshakeTimeout = 10 * time.Second
	// MaxHandshakes is how many handshakes may be under way, unless TLSServer.Pending allows fewer.
	MaxHandshakes = 4096
	// HandshakeGrace is how long a handshake may take before it has to make room for a new connection.
	HandshakeGrace = time.Second
)

// carrier is what a tls.Conn reads and writes. An event loop replaces the connection in it by one that never blocks.
type swappableConn struct{ net.Conn }

// TLSClient is tls.Client for a connection that a driver will adopt after its handshake.
func TLSClient(sock net.Conn, config *tls.Config) *tls.Conn {
	return tls.Client(&swappableConn{sock}, config)
}

// TLSAccepted is tls.Server for a connection that a driver will adopt after its handshake.
func TLSServerConn(sock net.Conn, config *tls.Config) *tls.Conn {
	return tls.Server(&swappableConn{sock}, config)
}

// TLSServer says how connections with TLS are accepted. Its functions are called on any goroutine.
type TLSServer struct {
	// Config returns the configuration for one handshake.
	Config func() *tls.Config
	// Open opens connections, and OpenVerified those whose client has shown a valid certificate.
	Open, OpenVerified Opener
	// Refused is told of a handshake that has failed.
	OnError func(remote string, err error)
	// Pending holds connections during their handshakes. Listeners may share it. If it is nil, the listener gets its own.
	Pending *connlimit.Pool
}

// Serve gives the connections of l to the driver. It returns when l is closed and its handshakes have ended.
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
		case err != nil: // too many files, say: others may close theirs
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
		if plain, ok := errors.AsType[tls.RecordHeaderError](err); ok && plain.Conn != nil {
			_, _ = sock.Write([]byte("-ERR this port speaks TLS only: connect with TLS, such as redis-cli --tls\r\n"))
		}
		pending.Close()
		return err
	}
	if !pending.Release() {
		return net.ErrClosed // it was evicted just as its handshake ended
	}
	if len(c.ConnectionState().VerifiedChains) > 0 {
		return adoptRoundRobin(d, c, s.OpenVerified)
	}
	return adoptRoundRobin(d, c, s.Open)
}
