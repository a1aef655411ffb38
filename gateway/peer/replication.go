package peer

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// A replication link starts with the same handshake as a peer connection. It is then handed to the replication package,
// whose goroutines run no commands, so that records are received no matter how long a command runs.

var errNoReplication = errors.New("replication is not enabled on this node")

// DialReplica opens a replication link to a member. The caller owns the returned connection.
func DialReplica(ctx context.Context, n *Network, m *topology.Member) (net.Conn, error) {
	c, err := dialAndHandshake(ctx, n, m, kindReplicationHello)
	if err != nil {
		return nil, err
	}
	return n.unwrapTLS(c)
}

// detachForReplication removes the connection from its event loop, sends the welcome, and passes the connection to
// Options.AcceptReplication.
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
		_ = c.SetDeadline(time.Now().Add(handshakeTimeout)) // if this fails, so does the write
		if _, err := c.Write(appendWelcome(nil, nil)); err != nil {
			c.Close()
			return
		}
		_ = c.SetDeadline(time.Time{})
		s.net.AcceptReplication(&from, c)
	})
	return nil
}
