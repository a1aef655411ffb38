package replication

import (
	"net"
	"sync"

	"github.com/troupedb/troupe/gateway/eventloop"
)

// The links are read by an event loop of their own, so that records and what partners say of them are taken however long a
// command runs. Whoever has something to say writes to the sockets.

// Handler is that of the driver for links.
type Handler struct{}

// NewWorker implements netloop.Handler.
func (Handler) NewWorker() any { return nil }

// Turn implements netloop.Handler.
func (Handler) EndIteration(any) bool { return false }

// Arrived implements netloop.Handler.
func (Handler) Prefetch(any, []eventloop.Input) {}

// taker takes what comes from a link. Its methods are called on the links' loop.
type linkReader interface {
	// take gets all input that was not used so far, and returns how much it has used. c is where it comes from.
	onData(c *eventloop.Conn, in []byte) (used int, err error)
	// ended is called once there is nothing more.
	onClose(reason error)
}

// reading is the session of a link.
type linkSession struct {
	linkReader
	conn *eventloop.Conn
	err  error
}

// Data implements netloop.Session.
func (r *linkSession) Data(in []byte) int {
	used, err := r.onData(r.conn, in)
	if err != nil {
		r.err = err
		r.conn.Close()
	}
	return used
}

// Closed implements netloop.Session.
func (r *linkSession) Closed() {
	if r.err == nil {
		r.err = errClosed
	}
	r.onClose(r.err)
}

// read makes the driver's loop read a socket, which is the driver's from now on. Others write to it by a netloop.Wire.
func adoptLink(d eventloop.Driver, sock net.Conn, to linkReader) error {
	return d.Adopt(sock, nil, func(c *eventloop.Conn, _ any) eventloop.Session { return &linkSession{linkReader: to, conn: c} })
}

// shared is a wire to which several goroutines write. A socket takes a long frame in parts, and nothing may come between these.
type lockedWriter struct {
	eventloop.SocketWriter
	mu sync.Mutex
}

// Write implements netloop.Wire.
func (s *lockedWriter) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.SocketWriter.Write(b)
}
