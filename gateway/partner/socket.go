package partner

import (
	"net"
	"sync"

	"github.com/troupedb/troupe/gateway/netloop"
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
func (Handler) Arrived(any, []netloop.Arrival) {}

// taker takes what comes from a link. Its methods are called on the links' loop.
type taker interface {
	// take gets all input that was not used so far, and returns how much it has used. c is where it comes from.
	take(c *netloop.Conn, in []byte) (used int, err error)
	// ended is called once there is nothing more.
	ended(why error)
}

// reading is the session of a link.
type reading struct {
	taker
	conn *netloop.Conn
	err  error
}

// Data implements netloop.Session.
func (r *reading) Data(in []byte) int {
	used, err := r.take(r.conn, in)
	if err != nil {
		r.err = err
		r.conn.Close()
	}
	return used
}

// Closed implements netloop.Session.
func (r *reading) Closed() {
	if r.err == nil {
		r.err = errClosed
	}
	r.ended(r.err)
}

// read makes the driver's loop read a socket, which is the driver's from now on. Others write to it by a netloop.Wire.
func read(d netloop.Driver, sock net.Conn, to taker) error {
	return d.Adopt(sock, nil, func(c *netloop.Conn, _ any) netloop.Session { return &reading{taker: to, conn: c} })
}

// shared is a wire to which several goroutines write. A socket takes a long frame in parts, and nothing may come between these.
type shared struct {
	netloop.Wire
	writing sync.Mutex
}

// Write implements netloop.Wire.
func (s *shared) Write(b []byte) (int, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.Wire.Write(b)
}
