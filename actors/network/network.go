package network

import (
	"context"
	"crypto/tls"
	"net"
	"time"
)

// Network is one machine's access to a network. Addresses have the form "host:port". Errors wrap the same values as
// those of package net, such as syscall.EADDRINUSE, syscall.ECONNREFUSED and net.ErrClosed. A Network is safe for
// concurrent use.
type Network interface {
	// Listen opens a TCP port, or any free port if the port is 0. protocol is "tcp", "tcp4" or "tcp6". The addresses of
	// the listener and its connections are of type *net.TCPAddr.
	Listen(protocol, address string) (net.Listener, error)
	// ListenPacket opens a UDP port.
	ListenPacket(address string) (net.PacketConn, error)
	// Dial opens a TCP connection. ctx limits only the attempt to connect.
	Dial(ctx context.Context, address string) (net.Conn, error)
	// LookupIP returns at least one address of a host, or an error. An IP address resolves to itself.
	LookupIP(ctx context.Context, host string) ([]net.IP, error)
}

// VirtualConn is a TCP connection without a file descriptor. It has a method for each operation that a node performs on
// the descriptor of a real socket.
type VirtualConn interface {
	net.Conn
	// TryWrite writes as much of b as fits in the send buffer, without blocking.
	TryWrite(b []byte) (n int, err error)
	// Abort resets the connection and discards undelivered data.
	Abort()
	// EnableProbes makes the connection fail within a few seconds if the remote machine becomes unreachable.
	EnableProbes()
	// Unacknowledged returns how many consecutive retransmissions the remote machine has not acknowledged.
	Unacknowledged() int
}

// DialTimeout is like n.Dial, but also gives up after timeout.
func DialTimeout(ctx context.Context, n Network, address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return n.Dial(ctx, address)
}

// DialTLS connects and completes a TLS handshake within timeout. If config names no server, the certificate must match
// the host in address.
func DialTLS(
	ctx context.Context, n Network, address string, config *tls.Config, timeout time.Duration,
) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	plain, err := n.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	if config.ServerName == "" {
		config = config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(address) // Dial has accepted the address.
	}
	c := tls.Client(plain, config)
	if err := c.HandshakeContext(ctx); err != nil {
		plain.Close()
		return nil, err
	}
	return c, nil
}
