package peer

import (
	"net"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/coordinator/cluster/replication"
	"github.com/troupedb/troupe/gateway/eventloop"
)

// ReplicationLoop is the event loop that reads a node's replication links. It implements replication.Network. The loop
// starts with the first link, so a node without replicas does not pay for it.
type ReplicationLoop struct {
	driver  func() eventloop.Driver // starts the loop on first use
	started atomic.Bool
}

// NewReplicationLoop returns a loop that has not started yet. start is called at most once, and must return a
// single-loop driver that uses the given handler.
func NewReplicationLoop(start func(eventloop.Handler) eventloop.Driver) *ReplicationLoop {
	l := &ReplicationLoop{}
	l.driver = sync.OnceValue(func() eventloop.Driver {
		l.started.Store(true)
		return start(noopHandler{})
	})
	return l
}

// NewWriter implements replication.Network.
func (*ReplicationLoop) NewWriter(sock net.Conn) (replication.LinkWriter, error) {
	return eventloop.NewSocketWriter(sock)
}

// Adopt implements replication.Network.
func (l *ReplicationLoop) Adopt(sock net.Conn, r replication.LinkReader) error {
	return l.driver().Adopt(sock, nil, func(c *eventloop.Conn, _ any) eventloop.Session {
		return &replicationSession{reader: r, conn: c}
	})
}

// Close implements replication.Network.
func (l *ReplicationLoop) Close() {
	if l.started.Load() {
		l.driver().Close()
	}
}

// Loops returns the PostFunc of the replication loop; see eventloop.Loops. It returns nil if the loop has not started.
func (l *ReplicationLoop) Loops() []eventloop.PostFunc {
	if !l.started.Load() {
		return nil
	}
	return eventloop.Loops(l.driver())
}

// noopHandler is the handler of the replication loop, whose links share no state.
type noopHandler struct{}

func (noopHandler) NewWorker() any                  { return nil }
func (noopHandler) EndIteration(any) bool           { return false }
func (noopHandler) Prefetch(any, []eventloop.Input) {}

// replicationSession adapts a replication.LinkReader to eventloop.Session.
type replicationSession struct {
	reader replication.LinkReader
	conn   *eventloop.Conn
	err    error // the error from reader.OnData that closed the link
}

// Data implements eventloop.Session.
func (s *replicationSession) Data(in []byte) int {
	used, err := s.reader.OnData(s.conn, in)
	if err != nil {
		s.err = err
		s.conn.Close()
	}
	return used
}

// Closed implements eventloop.Session.
func (s *replicationSession) Closed() { s.reader.OnClose(s.err) }
