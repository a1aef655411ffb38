package eventloop

import "github.com/troupedb/troupe/actors/network"

// maxUnackedPackets is the number of consecutive unacknowledged packets after which a machine counts as unreachable.
// Detection takes at least three seconds.
const maxUnackedPackets = 4

// Abort resets the connection immediately and discards undelivered data. After a regular Close, the kernel would keep
// trying to deliver that data for minutes. For a socket, data is discarded only on Linux.
func Abort(c *Conn) {
	if v := virtual(c); v != nil {
		v.Abort()
	} else if !c.closed {
		discardOnClose(c.FD())
	}
	c.Close()
}

// EnableProbes makes the kernel send a keepalive probe every second while the connection is idle, and close the
// connection if the remote machine is unreachable. For a socket, it works only on Linux.
func EnableProbes(c *Conn) {
	if v := virtual(c); v != nil {
		v.EnableProbes()
	} else {
		enableProbes(c.FD())
	}
}

// Unreachable reports whether the remote machine has stopped acknowledging the data sent on a connection. Without this
// check, the kernel would keep retrying for about 15 minutes. A machine whose process has merely stopped reading is not
// unreachable, because it still acknowledges with a zero window. For a socket, it works only on Linux.
func Unreachable(c *Conn) bool {
	if v := virtual(c); v != nil {
		return virtualWriter{v}.Unreachable()
	}
	return unreachable(c.FD())
}

// virtual returns the connection under c if it belongs to a virtual network, and nil if it is a socket.
func virtual(c *Conn) (v network.VirtualConn) {
	if portable, ok := c.drv.(*portableConn); ok {
		v, _ = portable.sock.(network.VirtualConn)
	}
	return v
}

// virtualWriter is the SocketWriter for a connection of a virtual network.
type virtualWriter struct{ network.VirtualConn }

func (w virtualWriter) Disconnect() { w.Close() }

func (w virtualWriter) Retransmitting() bool { return w.Unacknowledged() > 0 }

func (w virtualWriter) Unreachable() bool { return w.Unacknowledged() >= maxUnackedPackets }
