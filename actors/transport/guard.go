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

	"github.com/troupedb/troupe/actors/auth"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// preface is what a connection of HTTP/2 begins with.
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

var (
	errTooManyConns = errors.New("too many connections")
	errPreface      = errors.New("not HTTP/2")
	errUnidentified = errors.New("it ended without saying who it is")
)

// gate is the credentials of the port and of connections to peers. It sees each
// connection before gRPC does: it bounds, counts and authenticates them, looks whether they are
// HTTP/2 at all, and closes those that are still shaking hands when the port stops.
type connGuard struct {
	tls    *TLS // nil: plain
	auth   *auth.Server
	refuse func(reason string, from string, err error)

	mu          sync.Mutex
	handshaking map[net.Conn]struct{}
	closed      bool
	limit       int
	open        atomic.Int64 // connections after their handshake
}

func newConnGuard(t *TLS, server *auth.Server, refuse func(string, string, error)) *connGuard {
	return &connGuard{tls: t, auth: server, refuse: refuse, handshaking: map[net.Conn]struct{}{}, limit: maxConnections}
}

// ClientHandshake implements credentials.TransportCredentials.
func (g *connGuard) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if g.tls != nil {
		host, _, err := net.SplitHostPort(authority)
		if err != nil {
			host = authority
		}
		conn = tls.Client(conn, g.tls.ClientConfig(host))
	}
	if err := g.auth.Secret.Connect(ctx, conn, auth.Control, authority); err != nil {
		return nil, nil, err
	}
	return conn, authenticated{}, nil
}

// authenticated is the credentials.AuthInfo of an outgoing connection.
type authenticated struct{}

// AuthType implements credentials.AuthInfo.
func (authenticated) AuthType() string { return "gate" }

// ServerHandshake implements credentials.TransportCredentials. gRPC has set a
// deadline for it.
func (g *connGuard) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if err := g.beginHandshake(raw); err != nil {
		g.refuse("connection", raw.RemoteAddr().String(), err)
		return nil, nil, err
	}
	conn, info, err := g.handshake(raw)
	g.endHandshake(raw)
	if err != nil {
		if !errors.Is(err, io.EOF) { // who says nothing and goes has looked whether the port is open
			g.refuse("connection", raw.RemoteAddr().String(), err)
		}
		return nil, nil, err
	}
	return conn, info, nil
}

func (g *connGuard) handshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if g.tls != nil {
		conn = tls.Server(conn, g.tls.ServerConfig())
	}
	if err := g.auth.Accept(context.Background(), conn); err != nil { // gate.close ends it by closing the socket
		return nil, nil, err
	}
	first := make([]byte, len(preface))
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, nil, fmt.Errorf("before the first byte of HTTP/2: %w", err)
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

// close ends all handshakes under way; no connection is admitted any more.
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

// Clone implements credentials.TransportCredentials: there is one gate.
func (g *connGuard) Clone() credentials.TransportCredentials { return g }

// OverrideServerName implements credentials.TransportCredentials.
func (g *connGuard) OverrideServerName(string) error { return errors.ErrUnsupported }

// admitted is a connection that has passed, with the bytes read to see that it may.
// It is its own credentials.AuthInfo, so that its streams find it.
type admittedConn struct {
	net.Conn
	unread     *bytes.Reader
	guard      *connGuard
	identified atomic.Bool // it has said who it is, as Proto.Actor does
	once       sync.Once
}

// AuthType implements credentials.AuthInfo.
func (c *admittedConn) AuthType() string { return "gate" }

func (c *admittedConn) Read(b []byte) (int, error) {
	if c.unread.Len() > 0 {
		return c.unread.Read(b)
	}
	return c.Conn.Read(b)
}

// Close is what gRPC ends every connection with. One that has not said who it is
// was none of a peer.
func (c *admittedConn) Close() error {
	c.once.Do(func() {
		c.guard.open.Add(-1)
		if !c.identified.Load() {
			c.guard.refuse("connection", c.RemoteAddr().String(), errUnidentified)
		}
	})
	return c.Conn.Close()
}
