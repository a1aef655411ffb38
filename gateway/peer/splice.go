package peer

import (
	"crypto/tls"
	"io"
	"net"

	"github.com/troupedb/troupe/gateway/eventloop"
)

// spliceTLS returns a connection that a driver can read while other goroutines write to it through an
// eventloop.SocketWriter. It returns c itself, unless c is encrypted and the driver uses epoll. In that case it returns
// one end of a socket pair, and two goroutines copy between the other end and c.
func (n *Network) spliceTLS(c net.Conn) (net.Conn, error) {
	outer, encrypted := c.(*tls.Conn)
	if !encrypted || n.shared {
		return c, nil
	}
	local, remote, err := eventloop.SocketPair()
	if err != nil {
		c.Close()
		return nil, err
	}
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // when either side closes, close both
		to.Close()
		from.Close()
	}
	// Network.Wait does not wait for these goroutines, because replication links outlive the Network.
	go pipe(remote, c)
	go pipe(c, remote)
	if end, ok := local.(*net.UnixConn); ok {
		return splicedConn{end, outer}, nil
	}
	return local, nil
}

// splicedConn is the end of a socket pair that stands in for an encrypted connection.
type splicedConn struct {
	*net.UnixConn
	outer *tls.Conn
}

// NetConn returns the socket under the TLS connection, for SocketWriter.Retransmitting.
func (s splicedConn) NetConn() net.Conn { return s.outer.NetConn() }
