package replication

import (
	"net"
	"sync"

	"github.com/troupedb/troupe/gateway/eventloop"
)

// Replication links are read by a dedicated event loop, so that records and acknowledgements are processed no matter
// how long a command runs. Writes bypass the loop and go directly to the sockets.

// Handler is the no-op eventloop.Handler for the driver that reads replication links.
type Handler struct{}

// NewWorker implements eventloop.Handler.
func (Handler) NewWorker() any { return nil }

// EndIteration implements eventloop.Handler.
func (Handler) EndIteration(any) bool { return false }

// Prefetch implements eventloop.Handler.
func (Handler) Prefetch(any, []eventloop.Input) {}

// linkReader consumes the input of a link. Its methods are called on the replication event loop.
type linkReader interface {
	// onData receives all unconsumed input from c and returns the number of bytes consumed. An error closes the link.
	onData(c *eventloop.Conn, in []byte) (used int, err error)
	// onClose is called once, when the link has closed.
	onClose(reason error)
}

// linkSession adapts a linkReader to eventloop.Session.
type linkSession struct {
	linkReader
	conn *eventloop.Conn
	err  error
}

// Data implements eventloop.Session.
func (r *linkSession) Data(in []byte) int {
	used, err := r.onData(r.conn, in)
	if err != nil {
		r.err = err
		r.conn.Close()
	}
	return used
}

// Closed implements eventloop.Session.
func (r *linkSession) Closed() {
	if r.err == nil {
		r.err = errClosed
	}
	r.onClose(r.err)
}

// adoptLink hands sock to the driver, which passes its input to a linkReader. From then on, writes must go through an
// eventloop.SocketWriter.
func adoptLink(d eventloop.Driver, sock net.Conn, to linkReader) error {
	return d.Adopt(sock, nil, func(c *eventloop.Conn, _ any) eventloop.Session { return &linkSession{linkReader: to, conn: c} })
}

// lockedWriter serializes writes from several goroutines. A socket may accept a long frame in parts, and other frames
// must not be interleaved with them.
type lockedWriter struct {
	eventloop.SocketWriter
	mu sync.Mutex
}

// Write implements eventloop.SocketWriter.
func (s *lockedWriter) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.SocketWriter.Write(b)
}
