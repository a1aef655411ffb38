package peer

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/troupedb/troupe/actors/directory"
)

// The links on which a node's log goes to those who keep copies of it begin as streams do. Then they belong to
// goroutines that run no commands, so that records are taken however long a command runs.

var errNoLog = errors.New("this node keeps no copies")

// DialLog opens a link for this node's log to a member.
func DialLog(ctx context.Context, n *Net, m *directory.Member) (net.Conn, error) {
	c, err := greeted(ctx, n, m, kindLog)
	if err != nil {
		return nil, err
	}
	return n.plain(c)
}

// giveAway gives the connection to whoever keeps the copy of its node's log.
func (s *serving) giveAway(h *hello) error {
	if s.net.Log == nil {
		s.conn.W.Buf = welcome(s.conn.W.Buf, errNoLog)
		return errNoLog
	}
	from := *s.net.env.Topology.Load().ByID(h.id)
	c, err := s.conn.Detach()
	if err == nil {
		c, err = s.net.plain(c)
	}
	if err != nil {
		return err
	}
	s.net.done.Go(func() {
		_ = c.SetDeadline(time.Now().Add(handshakeTimeout)) // if it cannot be set, the write fails too
		if _, err := c.Write(welcome(nil, nil)); err != nil {
			c.Close()
			return
		}
		_ = c.SetDeadline(time.Time{})
		s.net.Log(&from, c)
	})
	return nil
}
