package peer

import (
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/troupedb/troupe/actors/auth"
	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/netloop"
)

// recipientName names the process of a member in the authentication handshake.
func recipientName(m *directory.Member) string { return fmt.Sprintf("%s/%d", m.ID, m.Incarnation) }

// isRecipient reports whether a peer has meant this process. A node that is not a member yet cannot tell, and says no.
func (n *Net) isRecipient(name string) bool {
	me := n.env.Topology.Load().LocalMember()
	return me != nil && name == recipientName(me)
}

// inCluster reports whether this node has learned that it is a member.
func (n *Net) inCluster() bool {
	d := n.env.Topology.Load()
	return d.ClusterID != "" && d.LocalMember() != nil
}

// Serve accepts peer connections and replication links on l until Stop, which closes l. An event loop gets a
// connection only after it has authenticated, so authentication costs nothing per request.
func (n *Net) Serve(l net.Listener) {
	n.done.Go(func() {
		<-n.ctx.Done()
		l.Close()
	})
	server := &auth.Server{Secret: n.Secret, Purpose: auth.Peer, IsRecipient: n.isRecipient}
	n.done.Go(func() {
		var shortage netloop.Shortage
		for turn := 0; n.ctx.Err() == nil; turn++ {
			switch c, err := l.Accept(); {
			case err == nil:
				n.done.Go(func() { n.accept(server, c, turn) })
			case errors.Is(err, net.ErrClosed):
				return
			default: // The process may have run out of file descriptors.
				shortage.Tell(err)
				pause(n.ctx, acceptRetry)
			}
		}
	})
}

// acceptRetry is the delay after Accept has failed.
const acceptRetry = 100 * time.Millisecond

// accept authenticates a connection, and gives it to the event loop whose turn it is.
func (n *Net) accept(server *auth.Server, c net.Conn, turn int) {
	remote, early := c.RemoteAddr().String(), !n.inCluster()
	if n.Server != nil {
		c = netloop.TLSAccepted(c, n.Server)
	}
	err := server.Accept(n.ctx, c)
	if err == nil {
		var worker any
		if all := n.driver.Workers(); len(all) > 0 {
			worker = all[turn%len(all)]
		}
		err = n.driver.Adopt(c, worker, n.openServing)
	}
	if early && errors.Is(err, auth.ErrWrongRecipient) {
		err = errEarly
	}
	if err != nil && !errors.Is(err, io.EOF) && n.ctx.Err() == nil { // EOF is a check whether the port is open.
		n.refuse(remote, err)
	}
}
