package network

import (
	"context"
	"net"
)

// OS is the operating system's network.
type OS struct{}

// packetBuffer is the receive buffer that a UDP port requests, so that a burst of gossip is not dropped.
const packetBuffer = 2 << 20

// Listen implements Network.
func (OS) Listen(protocol, address string) (net.Listener, error) {
	return net.Listen(protocol, address)
}

// ListenPacket implements Network.
func (OS) ListenPacket(address string) (net.PacketConn, error) {
	c, err := net.ListenPacket("udp", address)
	if err != nil {
		return nil, err
	}
	// Some systems refuse a size above their limit instead of reducing it.
	for size := packetBuffer; size > 0 && c.(*net.UDPConn).SetReadBuffer(size) != nil; {
		size /= 2
	}
	return c, nil
}

// Dial implements Network.
func (OS) Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// LookupIP implements Network.
func (OS) LookupIP(ctx context.Context, host string) ([]net.IP, error) {
	return net.DefaultResolver.LookupIP(ctx, "ip", host)
}
