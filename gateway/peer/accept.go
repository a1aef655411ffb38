package peer

import (
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/troupedb/troupe/actors/auth"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
)

// recipientName names the process of a member in the authentication handshake.
func recipientName(m *topology.Member) string { return fmt.Sprintf("%s/%d", m.ID, m.Incarnation) }

// isRecipient reports whether a peer has meant this process. A node that is not a member yet cannot tell, and says no.
func (n *Network) isRecipient(name string) bool {
	me := n.env.Topology.Load().LocalMember()
	return me != nil && name == recipientName(me)
}

// inCluster reports whether this node has learned that it is a member.
func (n *Network) inCluster() bool {
	d := n.env.Topology.Load()
	return d.ClusterID != "" && d.LocalMember() != nil
}

// Serve accepts peer connections and replication links on l until Stop, which closes l. An event loop gets a
// connection only after it has authenticated, so authentication costs nothing per request.
func (n *Network) Serve(l net.Listener) {
	n.wg.Go(func() {
		<-n.ctx.Done()
		l.Close()
	})
	server := &auth.Server{Secret: n.Secret, Purpose: auth.Peer, IsRecipient: n.isRecipient}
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

// acceptRetry is the delay after Accept has failed.
const acceptBackoff = 100 * time.Millisecond

// accept authenticates a connection, and gives it to the event loop whose turn it is.
func (n *Network) accept(server *auth.Server, c net.Conn, seq int) {
	remote, early := c.RemoteAddr().String(), !n.inCluster()
	if n.ServerTLS != nil {
		c = eventloop.TLSServerConn(c, n.ServerTLS)
	}
	err := server.Accept(n.ctx, c)
	if err == nil {
		var worker any
		if all := n.driver.Workers(); len(all) > 0 {
			worker = all[seq%len(all)]
		}
		err = n.driver.Adopt(c, worker, n.openInbound)
	}
	if early && errors.Is(err, auth.ErrWrongRecipient) {
		err = errNotMember
	}
	if err != nil && !errors.Is(err, io.EOF) && n.ctx.Err() == nil { // EOF is a check whether the port is open.
		n.refuse(remote, err)
	}
}
