package eventloop

import "golang.org/x/sys/unix"

// retransmitting implements SocketWriter.Retransmitting.
func retransmitting(fd int) bool {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	return err == nil && info.Retransmits > 0
}

// Abort resets the connection immediately and discards undelivered data. After a regular Close, the kernel would keep
// trying to deliver that data for minutes.
func Abort(c *Conn) {
	if !c.closed {
		// The connection is closed either way.
		_ = unix.SetsockoptLinger(c.FD(), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	}
	c.Close()
}

// maxUnackedPackets is the number of consecutive unacknowledged packets after which a machine counts as unreachable.
// Detection takes at least three seconds.
const maxUnackedPackets = 4

// EnableProbes makes the kernel send a keepalive probe every second while the connection is idle, and close the
// connection if the remote machine is unreachable.
func EnableProbes(c *Conn) {
	// The socket works without these options, so errors are ignored.
	_ = unix.SetsockoptInt(c.FD(), unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
	_ = unix.SetsockoptInt(c.FD(), unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, 1)
	_ = unix.SetsockoptInt(c.FD(), unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, 1)
	_ = unix.SetsockoptInt(c.FD(), unix.IPPROTO_TCP, unix.TCP_KEEPCNT, maxUnackedPackets)
}

// Unreachable reports whether the remote machine has stopped acknowledging the data sent on a connection. Without this
// check, the kernel would keep retrying for about 15 minutes. A machine whose process has merely stopped reading is not
// unreachable, because it still acknowledges with a zero window.
func Unreachable(c *Conn) bool { return unreachable(c.FD()) }

func unreachable(fd int) bool {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	return err == nil && max(info.Retransmits, info.Probes) >= maxUnackedPackets
}
