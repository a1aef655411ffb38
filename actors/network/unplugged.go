package network

import (
	"context"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// Unplugged is a Network that opens no sockets: every port is free, nothing ever arrives, and nothing can be sent. It
// uses the embedded Network only to resolve names.
type Unplugged struct{ Network }

// Listen implements Network. The port 0 stays 0.
func (Unplugged) Listen(_, address string) (net.Listener, error) { return newSilentPort(address) }

// ListenPacket implements Network.
func (Unplugged) ListenPacket(address string) (net.PacketConn, error) { return newSilentPort(address) }

// Dial implements Network.
func (Unplugged) Dial(context.Context, string) (net.Conn, error) { return nil, syscall.ENETUNREACH }

// silentPort is a TCP or UDP port of an Unplugged network. It does not support deadlines.
type silentPort struct {
	addr   netip.AddrPort
	once   sync.Once
	closed chan struct{}
}

func newSilentPort(address string) (*silentPort, error) {
	addr, err := netip.ParseAddrPort(address)
	return &silentPort{addr: addr, closed: make(chan struct{})}, err
}

func (p *silentPort) Accept() (net.Conn, error) {
	<-p.closed
	return nil, net.ErrClosed
}

func (p *silentPort) ReadFrom([]byte) (int, net.Addr, error) {
	<-p.closed
	return 0, nil, net.ErrClosed
}

func (p *silentPort) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *silentPort) Addr() net.Addr                      { return net.TCPAddrFromAddrPort(p.addr) }
func (p *silentPort) LocalAddr() net.Addr                 { return net.UDPAddrFromAddrPort(p.addr) }
func (*silentPort) WriteTo([]byte, net.Addr) (int, error) { return 0, syscall.ENETUNREACH }
func (*silentPort) SetDeadline(time.Time) error           { return os.ErrNoDeadline }
func (*silentPort) SetReadDeadline(time.Time) error       { return os.ErrNoDeadline }
func (*silentPort) SetWriteDeadline(time.Time) error      { return os.ErrNoDeadline }
