package eventloop

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// Unanswered tells whether the system has had to send again what was written to a wire, and still has no acknowledgement. Then the other machine is gone, or
// the way there is: one that is only busy, or whose process stands still, acknowledges. It takes 200 ms at least to find that out.
func Retransmitting(w SocketWriter) (retransmitting bool) {
	withSocket(w, func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		retransmitting = err == nil && info.Retransmits > 0
	})
	return retransmitting
}

// WireLost is Lost for a wire.
func WriterUnreachable(w SocketWriter) (result bool) {
	withSocket(w, func(fd uintptr) { result = unreachable(int(fd)) })
	return result
}

// withSocket calls look with the socket that leads to the other machine, if a wire has one.
func withSocket(w SocketWriter, f func(fd uintptr)) {
	var underlying net.Conn
	switch w := w.(type) {
	case *fdWriter:
		w.mu.RLock()
		defer w.mu.RUnlock()
		if underlying = w.underlying; underlying == nil && w.fd != 0 {
			f(uintptr(w.fd))
		}
	case connWriter:
		underlying = underlyingConn(w.Conn)
	}
	if c, ok := underlying.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(f) // it fails if the connection is closed
		}
	}
}

// Abort ends a connection now, with what the system has not got across yet. After Close it would try for minutes to deliver that.
func Abort(c *Conn) {
	if !c.closed {
		_ = unix.SetsockoptLinger(c.FD(), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}) // it ends in any case
	}
	c.Close()
}

// lostAfter is how many packets in a row get no answer before the way to a machine counts as lost. That takes three seconds at least.
const maxUnackedPackets = 4

// Probe makes the system ask each second whether the machine of an idle connection is there, and end the connection if the way is lost.
func EnableProbes(c *Conn) {
	// A socket that does not take these still works.
	_ = unix.SetsockoptInt(c.FD(), unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
	_ = unix.SetsockoptInt(c.FD(), unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, 1)
	_ = unix.SetsockoptInt(c.FD(), unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, 1)
	_ = unix.SetsockoptInt(c.FD(), unix.IPPROTO_TCP, unix.TCP_KEEPCNT, maxUnackedPackets)
}

// Lost tells whether the way is lost for a connection that has something to send, which the system would try for a quarter of an hour. A machine
// whose process does not read is not lost: it answers that it has no room.
func Unreachable(c *Conn) bool { return unreachable(c.FD()) }

func unreachable(fd int) bool {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	return err == nil && max(info.Retransmits, info.Probes) >= maxUnackedPackets
}
