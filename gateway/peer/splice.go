package peer

import (
	"crypto/tls"
	"io"
	"net"

	"github.com/troupedb/troupe/gateway/eventloop"
)

// plain returns a connection for c that a driver can read while others write to it (netloop.Wire). That is c itself or, if c is
// encrypted and the driver has event loops, one end of a socket pair: two goroutines copy between its other end and c.
func (n *Network) unwrapTLS(c net.Conn) (net.Conn, error) {
	outer, encrypted := c.(*tls.Conn)
	if !encrypted || n.shared {
		return c, nil
	}
	near, far, err := eventloop.SocketPair()
	if err != nil {
		c.Close()
		return nil, err
	}
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // either side's end is the end of both
		to.Close()
		from.Close()
	}
	// Wait does not wait for them: the link is a partner's, which ends after the net.
	go pipe(far, c)
	go pipe(c, far)
	if end, ok := near.(*net.UnixConn); ok {
		return splicedConn{end, outer}, nil
	}
	return near, nil
}

// spliced is the end of a socket pair that stands for an encrypted connection.
type splicedConn struct {
	*net.UnixConn
	outer *tls.Conn
}

// NetConn is that of tls.Conn, for netloop.Unanswered.
func (s splicedConn) NetConn() net.Conn { return s.outer.NetConn() }
