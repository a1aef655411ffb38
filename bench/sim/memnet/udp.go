package memnet

import (
	"bytes"
	"net"
	"net/netip"
	"os"
	"syscall"
)

// maxQueuedPackets limits the packets that a UDP port has received and the process has not read. More are dropped.
const maxQueuedPackets = 1024

// packetConn implements net.PacketConn. Packets can overtake each other, because each has its own delay.
type packetConn struct {
	deadlines
	process  *Process
	addr     netip.AddrPort
	received []packet
	closed   bool
}

type packet struct {
	from netip.AddrPort
	data []byte
}

// ListenPacket implements network.Network.
func (p *Process) ListenPacket(address string) (net.PacketConn, error) {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	addr, err := p.bindAddress(address, func(port uint16) bool { return p.udp[port] != nil })
	if err != nil {
		return nil, opError("listen", err)
	}
	c := &packetConn{process: p, addr: addr}
	c.init(p.net)
	p.udp[addr.Port()] = c
	return c, nil
}

func (c *packetConn) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(c.addr) }

func (c *packetConn) ReadFrom(b []byte) (int, net.Addr, error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for ; ; c.wait(c.readDeadline) {
		switch {
		case c.closed:
			return 0, nil, opError("read", net.ErrClosed)
		case c.process.paused:
		case expired(c.readDeadline):
			return 0, nil, opError("read", os.ErrDeadlineExceeded)
		case len(c.received) > 0:
			p := c.received[0]
			c.received = c.received[1:]
			return copy(b, p.data), net.UDPAddrFromAddrPort(p.from), nil
		}
	}
}

func (c *packetConn) WriteTo(b []byte, addr net.Addr) (int, error) {
	to, err := netip.ParseAddrPort(addr.String())
	if err != nil {
		return 0, opError("write", err)
	}
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	host := c.net.hosts[to.Addr()]
	switch {
	case c.closed:
		return 0, opError("write", net.ErrClosed)
	case host == nil:
		return 0, opError("write", syscall.EHOSTUNREACH)
	case !c.process.paused:
		p := packet{c.addr, bytes.Clone(b)}
		c.net.sendPacket(c.process.host, host, func() { host.receivePacket(to.Port(), p) })
	}
	return len(b), nil
}

func (h *Host) receivePacket(port uint16, p packet) {
	if h.process == nil {
		return
	}
	if c := h.process.udp[port]; c != nil && len(c.received) < maxQueuedPackets {
		c.received = append(c.received, p)
		c.wake()
	}
}

func (c *packetConn) Close() error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if c.closed {
		return opError("close", net.ErrClosed)
	}
	c.close()
	return nil
}

func (c *packetConn) close() {
	delete(c.process.udp, c.addr.Port())
	c.closed, c.received = true, nil
	c.wake()
}
