package peer

import (
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
)

// recipientName identifies a member's incarnation in the authentication handshake.
func recipientName(m *topology.Member) string { return fmt.Sprintf("%s/%d", m.ID, m.Incarnation) }

// isRecipient reports whether name identifies this incarnation. It returns false on a node that is not a member yet.
func (n *Network) isRecipient(name string) bool {
	me := n.Shards.Topology.Load().LocalMember()
	return me != nil && name == recipientName(me)
}

// inCluster reports whether this node has learned that it is a member.
func (n *Network) inCluster() bool {
	topo := n.Shards.Topology.Load()
	return topo.ClusterID != "" && topo.LocalMember() != nil
}

// Serve accepts peer connections and replication links on l until Stop, which closes l. A connection is only handed to
// an event loop after it has authenticated, so authentication costs nothing per request.
func (n *Network) Serve(l net.Listener) {
	n.wg.Go(func() {
		<-n.ctx.Done()
		l.Close()
	})
	server := &nodeauth.Server{Secret: n.Secret, Purpose: nodeauth.Peer, IsRecipient: n.isRecipient}
	n.wg.Go(func() {
		var acceptErrors eventloop.AcceptErrorLog
		for seq := 0; n.ctx.Err() == nil; seq++ {
			switch c, err := l.Accept(); {
			case err == nil:
				n.wg.Go(func() { n.accept(server, c, seq) })
			case errors.Is(err, net.ErrClosed):
				return
			default: // The process may have run out of file descriptors.
				acceptErrors.Report(err)
				sleep(n.ctx, acceptBackoff)
			}
		}
	})
}

// acceptBackoff is the delay after Accept has failed.
const acceptBackoff = 100 * time.Millisecond

// accept authenticates a connection and hands it to an event loop, which is chosen round-robin by seq.
func (n *Network) accept(server *nodeauth.Server, c net.Conn, seq int) {
	remote, notMember := c.RemoteAddr().String(), !n.inCluster()
	if n.ServerTLS != nil {
		c = eventloop.TLSServerConn(c, n.ServerTLS)
	}
	err := server.Accept(n.ctx, c)
	if err == nil {
		var worker any
		if workers := n.driver.Workers(); len(workers) > 0 {
			worker = workers[seq%len(workers)]
		}
		err = n.driver.Adopt(c, worker, n.openInbound)
	}
	if notMember && errors.Is(err, nodeauth.ErrWrongRecipient) {
		err = errNotMember
	}
	if err != nil && !errors.Is(err, io.EOF) && n.ctx.Err() == nil { // EOF usually comes from a port probe.
		n.recordRefusal(remote, err)
	}
}
