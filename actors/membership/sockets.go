package membership

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// maxPacket is the size of the largest UDP packet.
	maxPacket = 64 << 10
	// socketBackoff is the delay after a socket has failed, for example because there are no more file descriptors.
	socketBackoff = 100 * time.Millisecond
)

// openSockets opens the TCP and UDP sides of the gossip port.
func openSockets(c *Config, port int) (net.Listener, net.PacketConn, error) {
	addr := net.JoinHostPort(c.Bind, strconv.Itoa(port))
	listener, err := c.Network.Listen("tcp", addr)
	if err != nil {
		return nil, nil, err
	}
	udp, err := c.Network.ListenPacket(addr)
	if err != nil {
		_ = listener.Close()
		return nil, nil, err
	}
	return listener, udp, nil
}

// acceptLoop authenticates the connections that arrive at l, until l is closed.
func (t *transport) acceptLoop(l net.Listener) {
	for {
		switch c, err := l.Accept(); {
		case err == nil:
			go t.admit(c)
		case errors.Is(err, net.ErrClosed):
			return
		default:
			t.logs.warn("cannot accept gossip connection", err.Error())
			time.Sleep(socketBackoff)
		}
	}
}

// receiveLoop passes packets to memberlist, until the transport is shut down.
func (t *transport) receiveLoop() {
	buf := make([]byte, maxPacket)
	for {
		switch n, from, err := t.udp.ReadFrom(buf); {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			t.logs.warn("cannot receive gossip packet", err.Error())
			time.Sleep(socketBackoff)
		case n == 0: // memberlist requires at least one byte.
			t.logs.badInputs.Add(1)
		default:
			select {
			case t.packets <- &memberlist.Packet{Buf: bytes.Clone(buf[:n]), From: from, Timestamp: time.Now()}:
			case <-t.ctx.Done():
				return
			}
		}
	}
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// WriteTo implements memberlist.Transport. Gossip carries only IP addresses, so addr needs no lookup.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return time.Time{}, err
	}
	_, err = t.udp.WriteTo(b, net.UDPAddrFromAddrPort(to))
	return time.Now(), err
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, a.Addr)
}

// FinalAdvertiseAddr implements memberlist.Transport. If host is empty, it returns the listening address.
func (t *transport) FinalAdvertiseAddr(host string, port int) (net.IP, int, error) {
	ip := net.ParseIP(host)
	if host == "" {
		bound := t.listener.Addr().(*net.TCPAddr)
		ip, port = bound.IP, bound.Port
	}
	if ip == nil {
		return nil, 0, fmt.Errorf("cannot advertise %q, which is not an IP address", host)
	}
	if short := ip.To4(); short != nil {
		ip = short
	}
	return ip, port, nil
}
