//go:build !linux

package network

import (
	"net"
	"time"
)

// SetUserTimeout does nothing, because only Linux has the socket option TCP_USER_TIMEOUT.
func SetUserTimeout(net.Conn, time.Duration) {}
