package console

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"

	"github.com/troupedb/troupe/gateway/eventloop/connlimit"
)

// connKey is the context key for a request's *connlimit.Conn. A connection is protected from eviction only while it
// serves a logged-in user. New connections are therefore always admitted, and /health and /ready stay reachable no
// matter how many connections other clients hold open.

// connKey is the context key for a request's *connlimit.Conn. At the connection limit, the server evicts (closes) an
// existing connection to admit a new one. Apart from evictionGrace, a connection is protected from eviction only while
// it serves a logged-in user, so /health and /ready stay reachable no matter how many connections other clients hold
// open.
type connKey struct{}

// withConn implements http.Server.ConnContext.
func withConn(ctx context.Context, c net.Conn) context.Context {
	if tlsConn, ok := c.(*tls.Conn); ok {
		c = tlsConn.NetConn()
	}
	return context.WithValue(ctx, connKey{}, c)
}

// serveProtected serves a logged-in user's request, and protects the connection from eviction until the request
// completes. It rejects the request if too many connections are already protected.
func serveProtected(next http.HandlerFunc, w http.ResponseWriter, r *http.Request) {
	conn := r.Context().Value(connKey{}).(*connlimit.Conn)
	if !conn.Protect() {
		http.Error(w, "This node's console is serving too many requests. Try again.", http.StatusServiceUnavailable)
		return
	}
	defer conn.Unprotect()
	next(w, r)
}

// bufferResponse runs next to completion before sending its response. The metrics handler serves only a few scrapes at
// a time, and without buffering, a client that reads slowly would count against that limit until it had finished.
func bufferResponse(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b := &bufferedResponse{ResponseWriter: w}
		next.ServeHTTP(b, r)
		_, _ = b.body.WriteTo(w) // the client may have disconnected
	})
}

type bufferedResponse struct {
	http.ResponseWriter
	body bytes.Buffer
}

func (b *bufferedResponse) Write(p []byte) (int, error) { return b.body.Write(p) }

// maxRunReply is the size in bytes of the largest reply that the console reads. It is limited because formatting a
// reply takes many times the reply's size in memory.
const maxRunReply = 8 << 20

var errLargeReply = errors.New("the reply is too large for the console; use redis-cli")

// limitedConn limits the total number of bytes read from a connection. left is the remaining allowance.
type limitedConn struct {
	net.Conn
	left int
}

func (c *limitedConn) Read(p []byte) (int, error) {
	if c.left <= 0 {
		return 0, errLargeReply
	}
	n, err := c.Conn.Read(p)
	c.left -= n
	return n, err
}
