package console

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"

	"github.com/troupedb/troupe/gateway/connlimit"
)

// connKey is the context key for a request's connection, which belongs to a connlimit.Pool. A connection is protected
// from eviction only while it serves a logged-in user. New connections are therefore always admitted, and /health and
// /ready stay reachable however many connections other clients hold open.

type connKey struct{}

// withConn implements http.Server.ConnContext.
func withConn(ctx context.Context, c net.Conn) context.Context {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	return context.WithValue(ctx, connKey{}, c)
}

// serveProtected serves a logged-in user's request and protects its connection from eviction meanwhile. It rejects the
// request if too many connections are already protected.
func serveProtected(next http.HandlerFunc, w http.ResponseWriter, r *http.Request) {
	conn := r.Context().Value(connKey{}).(*connlimit.Conn)
	if !conn.Protect() {
		http.Error(w, "This node's console is serving too many requests. Try again.", http.StatusServiceUnavailable)
		return
	}
	defer conn.Unprotect()
	next(w, r)
}

// buffered lets next finish before its response is sent, so that a slow reader cannot occupy one of the few scrapes
// that may run at the same time.
func buffered(next http.Handler) http.Handler {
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

// maxRunReply is the maximum size in bytes of a reply that the console reads. Formatting it takes many times that much
// memory.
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
