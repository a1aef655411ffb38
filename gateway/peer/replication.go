package peer

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// A replication link starts with the same handshake as a peer connection. It is then handed to package replication,
// which reads it on a separate event loop, so that a long-running command cannot delay log records.

var errNoReplication = errors.New("replication is not enabled on this node")

// DialReplica opens a replication link to a member. The caller owns the returned connection.
func DialReplica(ctx context.Context, n *Network, m *topology.Member) (net.Conn, error) {
	return dialAndHandshake(ctx, n, m, kindReplicationHello, 0)
}

// detachForReplication removes the connection from its event loop, sends the welcome, and passes the connection to
// Options.AcceptReplication.
func (c *inboundConn) detachForReplication(h *hello) error {
	if c.net.AcceptReplication == nil {
		c.conn.W.Buf = appendWelcome(c.conn.W.Buf, errNoReplication)
		return errNoReplication
	}
	from := *c.net.Shards.Topology.Load().ByID(h.id)
	sock, err := c.conn.Detach()
	if err != nil {
		return err
	}
	c.net.wg.Go(func() {
		_ = sock.SetDeadline(time.Now().Add(handshakeTimeout)) // if this fails, so does the write
		if _, err := sock.Write(appendWelcome(nil, nil)); err != nil {
			sock.Close()
			return
		}
		_ = sock.SetDeadline(time.Time{})
		c.net.AcceptReplication(&from, sock)
	})
	return nil
}
