package peer

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// The links on which a node's log goes to those who keep copies of it begin as streams do. Then they belong to
// goroutines that run no commands, so that records are taken however long a command runs.

var errNoReplication = errors.New("this node keeps no copies")

// DialLog opens a link for this node's log to a member.
func DialReplica(ctx context.Context, n *Network, m *topology.Member) (net.Conn, error) {
	c, err := dialAndHandshake(ctx, n, m, kindReplicationHello)
	if err != nil {
		return nil, err
	}
	return n.unwrapTLS(c)
}

// giveAway gives the connection to whoever keeps the copy of its node's log.
func (s *inboundConn) detachForReplication(h *hello) error {
	if s.net.AcceptReplication == nil {
		s.conn.W.Buf = appendWelcome(s.conn.W.Buf, errNoReplication)
		return errNoReplication
	}
	from := *s.net.env.Topology.Load().ByID(h.id)
	c, err := s.conn.Detach()
	if err == nil {
		c, err = s.net.unwrapTLS(c)
	}
	if err != nil {
		return err
	}
	s.net.wg.Go(func() {
		_ = c.SetDeadline(time.Now().Add(handshakeTimeout)) // if it cannot be set, the write fails too
		if _, err := c.Write(appendWelcome(nil, nil)); err != nil {
			c.Close()
			return
		}
		_ = c.SetDeadline(time.Time{})
		s.net.AcceptReplication(&from, c)
	})
	return nil
}
