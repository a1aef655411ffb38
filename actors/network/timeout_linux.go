package network

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// SetUserTimeout makes a TCP connection fail if the remote machine leaves data unacknowledged for timeout (RFC 5482).
// The kernel would otherwise retransmit for a quarter of an hour, at growing intervals. It has no effect on other
// systems than Linux or on a VirtualConn, so the caller also needs a timeout of its own.
func SetUserTimeout(conn net.Conn, timeout time.Duration) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	// These calls fail only if the connection is closed, which its next read or write reports.
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(timeout.Milliseconds()))
		})
	}
}
