package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/actors/nodeauth"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// preface is the HTTP/2 client connection preface.
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

var (
	errTooManyConns = errors.New("too many connections")
	errPreface      = errors.New("not HTTP/2")
	errUnidentified = errors.New("connection closed before the peer identified itself")
)

// connGuard implements gRPC's transport credentials for incoming and outgoing connections, which lets it see each
// connection before gRPC does. It limits, counts and authenticates connections, checks that they speak HTTP/2, and
// closes unfinished handshakes when the transport stops.
type connGuard struct {
	tls    *certs.Source // nil for plaintext
	auth   *nodeauth.Server
	refuse func(reason string, from string, err error)
	// rejected is called if an outgoing connection fails because of the credentials of either side.
	rejected func(addr string, err error)

	mu          sync.Mutex
	handshaking map[net.Conn]struct{}
	closed      bool
	limit       int
	open        atomic.Int64 // connections that have completed the handshake
}

// ClientHandshake implements credentials.TransportCredentials.
func (g *connGuard) ClientHandshake(
	ctx context.Context, authority string, conn net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	if g.tls != nil {
		host, _, err := net.SplitHostPort(authority)
		if err != nil {
			host = authority
		}
		conn = tls.Client(conn, g.tls.ToNode(host))
	}
	if err := g.auth.Secret.Connect(ctx, conn, nodeauth.Control, authority); err != nil {
		if nodeauth.IsRejection(err) {
			g.rejected(authority, err)
		}
		return nil, nil, err
	}
	return conn, authenticated{}, nil
}

// authenticated is the credentials.AuthInfo of an outgoing connection.
type authenticated struct{}

// AuthType implements credentials.AuthInfo.
func (authenticated) AuthType() string { return "cluster-secret" }

// ServerHandshake implements credentials.TransportCredentials. gRPC has already set a deadline on raw.
func (g *connGuard) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if err := g.beginHandshake(raw); err != nil {
		g.refuse("connection", raw.RemoteAddr().String(), err)
		return nil, nil, err
	}
	conn, info, err := g.handshake(raw)
	g.endHandshake(raw)
	if err != nil {
		if !errors.Is(err, io.EOF) { // A client that disconnects without sending anything is just probing the port.
			g.refuse("connection", raw.RemoteAddr().String(), err)
		}
		return nil, nil, err
	}
	return conn, info, nil
}

func (g *connGuard) handshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if g.tls != nil {
		conn = tls.Server(conn, g.tls.FromNodes())
	}
	// No cancellable context is needed, because connGuard.close interrupts Accept by closing the socket.
	if err := g.auth.Accept(context.Background(), conn); err != nil {
		return nil, nil, err
	}
	first := make([]byte, len(preface))
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, nil, fmt.Errorf("read HTTP/2 preface: %w", err)
	}
	if string(first) != preface {
		return nil, nil, errPreface
	}
	g.open.Add(1)
	in := &admittedConn{Conn: conn, unread: bytes.NewReader(first), guard: g}
	return in, in, nil
}

func (g *connGuard) beginHandshake(raw net.Conn) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.closed:
		return ErrStopped
	case int(g.open.Load())+len(g.handshaking) >= g.limit:
		return errTooManyConns
	}
	g.handshaking[raw] = struct{}{}
	return nil
}

func (g *connGuard) endHandshake(raw net.Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.handshaking, raw)
}

// close aborts all handshakes in progress and rejects new connections.
func (g *connGuard) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	for raw := range g.handshaking {
		_ = raw.Close()
	}
}

// Info implements credentials.TransportCredentials.
func (g *connGuard) Info() credentials.ProtocolInfo {
	if g.tls == nil {
		return insecure.NewCredentials().Info()
	}
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

// Clone implements credentials.TransportCredentials. It returns g itself, because the state must be shared.
func (g *connGuard) Clone() credentials.TransportCredentials { return g }

// OverrideServerName implements credentials.TransportCredentials.
func (g *connGuard) OverrideServerName(string) error { return errors.ErrUnsupported }

// admittedConn is a connection that has passed the handshake. It replays the HTTP/2 preface that the handshake
// consumed. It also serves as its own credentials.AuthInfo, so that connectionOf can find it from a gRPC stream's
// context.
type admittedConn struct {
	net.Conn
	unread     *bytes.Reader
	guard      *connGuard
	identified atomic.Bool // set once the peer has sent Proto.Actor's connect request
	once       sync.Once
}

// AuthType implements credentials.AuthInfo.
func (c *admittedConn) AuthType() string { return "cluster-secret" }

func (c *admittedConn) Read(b []byte) (int, error) {
	if c.unread.Len() > 0 {
		return c.unread.Read(b)
	}
	return c.Conn.Read(b)
}

// Close is called by gRPC for every connection. A connection that never identified itself did not come from a peer, so
// it is counted as refused.
func (c *admittedConn) Close() error {
	c.once.Do(func() {
		c.guard.open.Add(-1)
		if !c.identified.Load() {
			c.guard.refuse("connection", c.RemoteAddr().String(), errUnidentified)
		}
	})
	return c.Conn.Close()
}
