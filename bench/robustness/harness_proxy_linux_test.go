package robustness

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// proxyHost is the address that nodes behind the proxy advertise. The proxy uses the same port numbers as the nodes,
// because a node's flags can advertise a different host but not different ports.
const proxyHost = "127.0.0.2"

// A proxyLink is one direction of the link between two nodes.
type proxyLink struct{ from, to *node }

// A flow is the traffic on one link that belongs to one kind of port: "gossip", "control" or "data".
type flow struct {
	proxyLink
	port string
}

// A proxy simulates a network on machines that do not permit network namespaces. All traffic between nodes passes
// through it.
//
// A cut stalls TCP traffic, like a network that drops every packet. Nothing arrives and neither side is notified. When
// the cut heals, data that was sent before one side gave up arrives late. The proxy cannot leave a connection attempt
// unanswered, because it can identify the dialer only after accepting. It accepts the connection and lets it hang
// instead.
type proxy struct {
	t       *testing.T
	sockets map[*node]*net.UDPConn   // receives the UDP packets for each node
	senders map[netip.AddrPort]*node // keyed by the source address of the node's packets
	wg      sync.WaitGroup

	mu        sync.Mutex
	changed   sync.Cond // signals a change to cuts or closed
	closed    bool
	cuts      map[proxyLink]bool
	forwarded map[flow]int // bytes per flow
	pids      map[*node]int
	open      map[io.Closer]bool
	conns     map[*net.TCPConn]proxyLink // forwarded connections, keyed by the socket that faces the dialer
}

// newProxyNetwork puts the nodes of c behind a proxy. They must not have been started yet.
func newProxyNetwork(t *testing.T, c *cluster) network {
	t.Helper()
	p := &proxy{
		t: t, sockets: map[*node]*net.UDPConn{}, senders: map[netip.AddrPort]*node{},
		cuts: map[proxyLink]bool{}, forwarded: map[flow]int{}, pids: map[*node]int{}, open: map[io.Closer]bool{},
		conns: map[*net.TCPConn]proxyLink{},
	}
	p.changed.L = &p.mu
	t.Cleanup(p.close)
	c.flags = append(c.flags, "--advertise", proxyHost)
	c.seeds = nil
	for _, n := range c.nodes {
		c.seeds = append(c.seeds, proxied(n.gossipPort))
		n.onStart = func(n *node) {
			p.mu.Lock()
			p.pids[n] = n.cmd.Process.Pid
			p.mu.Unlock()
		}
		l, err := net.ListenPacket("udp4", proxied(n.gossipPort))
		if err != nil {
			t.Fatal(err)
		}
		p.sockets[n] = l.(*net.UDPConn)
		p.senders[netip.MustParseAddrPort(n.gossipAddr())] = n
		p.track(l)
	}
	for _, n := range c.nodes {
		p.wg.Go(func() { p.forwardPackets(n) })
		for port, number := range map[string]int{"gossip": n.gossipPort, "control": n.actorPort, "data": n.peerPort} {
			l, err := net.Listen("tcp4", proxied(number))
			if err != nil {
				t.Fatal(err)
			}
			p.track(l)
			p.wg.Go(func() { p.accept(l, n, port, number) })
		}
	}
	return p
}

func proxied(port int) string { return net.JoinHostPort(proxyHost, strconv.Itoa(port)) }

// track arranges for c to be closed with the proxy, or closes it now if the proxy is already closed.
func (p *proxy) track(c io.Closer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open[c] = true
	if p.closed {
		_ = c.Close()
	}
}

func (p *proxy) untrack(c io.Closer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, c)
	_ = c.Close()
}

// close closes all sockets and waits for the proxy's goroutines to exit.
func (p *proxy) close() {
	p.mu.Lock()
	p.closed = true
	for c := range p.open {
		_ = c.Close()
	}
	p.changed.Broadcast()
	p.mu.Unlock()
	p.wg.Wait()
}

func (p *proxy) cut(from *node, to ...*node) { p.setCut(true, from, to) }

func (p *proxy) heal(from *node, to ...*node) { p.setCut(false, from, to) }

// setCut cuts or heals links. It fails the test if one of their flows has never passed through the proxy, because that
// traffic might bypass the cut.
func (p *proxy) setCut(cut bool, from *node, to []*node) {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range to {
		l := proxyLink{from, n}
		p.cuts[l] = cut
		for _, port := range []string{"gossip", "control", "data"} {
			if p.forwarded[flow{l, port}] == 0 {
				p.t.Errorf("link %s to %s: no %s traffic has passed through the proxy", from.name, n.name, port)
			}
		}
	}
	p.changed.Broadcast()
}

// resetCutConns resets the dialer's side of each cut connection. On a real network the dialer would time out. Here it
// never does, because the proxy's socket acknowledges its packets.
func (p *proxy) resetCutConns() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c, l := range p.conns {
		if p.cuts[l] {
			reset(c)
		}
	}
}

// forwardPackets forwards the UDP packets addressed to a node. It identifies the sender by its gossip port, and resends
// each packet from the sender's advertised address.
func (p *proxy) forwardPackets(to *node) {
	buf := make([]byte, 64<<10)
	bound := netip.MustParseAddrPort(to.gossipAddr())
	for {
		size, addr, err := p.sockets[to].ReadFromUDPAddrPort(buf)
		if err != nil {
			return
		}
		from := p.senders[addr]
		if from != nil && p.allowPacket(flow{proxyLink{from, to}, "gossip"}, size) {
			_, _ = p.sockets[from].WriteToUDPAddrPort(buf[:size], bound) // UDP packets may be lost
		}
	}
}

// allowPacket reports whether a packet may pass, and counts it if so.
func (p *proxy) allowPacket(f flow, size int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cuts[f.proxyLink] {
		return false
	}
	p.forwarded[f] += size
	return true
}

func (p *proxy) accept(l net.Listener, to *node, port string, number int) {
	for {
		in, err := l.Accept()
		if err != nil {
			return
		}
		p.wg.Go(func() {
			p.track(in)
			defer p.untrack(in)
			p.forwardConn(in.(*net.TCPConn), to, port, number)
		})
	}
}

// forwardConn forwards one connection to a node. As with a TCP handshake, the connection is established only when
// neither direction is cut. If the dialer gives up before then, the connection never reaches the node.
func (p *proxy) forwardConn(in *net.TCPConn, to *node, port string, number int) {
	from := p.dialer(in)
	outbound, inbound := flow{proxyLink{from, to}, port}, flow{proxyLink{to, from}, port}
	if from == nil || !p.awaitOpen(outbound, 0) || !p.awaitOpen(inbound, 0) || p.dialer(in) != from {
		reset(in)
		return
	}
	c, err := net.DialTimeout("tcp4", net.JoinHostPort(to.host, strconv.Itoa(number)), waitTimeout)
	if err != nil {
		reset(in)
		return
	}
	p.track(c)
	defer p.untrack(c)
	p.mu.Lock()
	p.conns[in] = outbound.proxyLink
	p.mu.Unlock()
	out := c.(*net.TCPConn)
	var both sync.WaitGroup
	both.Go(func() { p.pump(out, in, outbound, inbound) })
	both.Go(func() { p.pump(in, out, inbound, outbound) })
	both.Wait()
}

// pump copies data from src to dst and propagates a close or reset.
func (p *proxy) pump(dst, src *net.TCPConn, forward, reverse flow) {
	buf := make([]byte, 64<<10)
	for {
		size, err := src.Read(buf)
		if !p.awaitOpen(forward, size) {
			return
		}
		if _, writeErr := dst.Write(buf[:size]); writeErr != nil {
			if p.awaitOpen(reverse, 0) {
				reset(src)
			}
			return
		}
		switch {
		case errors.Is(err, io.EOF):
			_ = dst.CloseWrite()
			return
		case err != nil:
			reset(dst)
			return
		}
	}
}

// awaitOpen blocks while the flow's link is cut, and then adds size to the flow's byte count. It returns false if the
// proxy is closed.
func (p *proxy) awaitOpen(f flow, size int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.cuts[f.proxyLink] && !p.closed {
		p.changed.Wait()
	}
	p.forwarded[f] += size
	return !p.closed
}

// reset aborts a connection with a TCP reset.
func reset(c *net.TCPConn) {
	_ = c.SetLinger(0)
	_ = c.Close()
}

// dialer returns the node whose process owns the other end of c, or nil if there is none. The address does not identify
// the node, because nodes dial from ephemeral ports.
func (p *proxy) dialer(c *net.TCPConn) *node {
	p.mu.Lock()
	pids := maps.Clone(p.pids)
	p.mu.Unlock()
	socket := socketOf(c.RemoteAddr(), c.LocalAddr())
	for n, pid := range pids {
		if hasOpenFile(pid, socket) {
			return n
		}
	}
	return nil
}

// socketOf returns the name of a local TCP socket as it appears in /proc/PID/fd, or "" if there is no such socket. It
// looks up the socket with sock_diag(7). Reading the whole socket table for every connection would be so slow that
// reconnecting nodes would saturate the machine.
func socketOf(local, remote net.Addr) string {
	const requestLen, inodeAt, noCookie = 72, 84, "\xff\xff\xff\xff\xff\xff\xff\xff"
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return ""
	}
	defer unix.Close(fd)
	from, to := local.(*net.TCPAddr), remote.(*net.TCPAddr)
	native, wire := binary.NativeEndian, binary.BigEndian
	b := native.AppendUint32(make([]byte, 0, requestLen), requestLen)
	b = native.AppendUint16(b, unix.SOCK_DIAG_BY_FAMILY)
	b = native.AppendUint16(b, unix.NLM_F_REQUEST)
	b = append(b, make([]byte, 8)...) // sequence number and port ID
	b = append(b, unix.AF_INET, unix.IPPROTO_TCP, 0, 0)
	b = native.AppendUint32(b, ^uint32(0)) // match any state
	b = wire.AppendUint16(wire.AppendUint16(b, uint16(from.Port)), uint16(to.Port))
	b = append(append(b, from.IP.To4()...), make([]byte, 12)...)
	b = append(append(b, to.IP.To4()...), make([]byte, 12)...)
	b = append(append(b, 0, 0, 0, 0), noCookie...) // match any interface
	if err := unix.Sendto(fd, b, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return ""
	}
	resp := make([]byte, 4096)
	n, _, err := unix.Recvfrom(fd, resp, 0)
	if err != nil || n < inodeAt+4 || native.Uint16(resp[4:]) != unix.SOCK_DIAG_BY_FAMILY {
		return ""
	}
	return fmt.Sprintf("socket:[%d]", native.Uint32(resp[inodeAt:]))
}

// hasOpenFile reports whether a process has the named file open.
func hasOpenFile(pid int, name string) bool {
	dir := fmt.Sprintf("/proc/%d/fd/", pid)
	files, _ := os.ReadDir(dir) // empty if the process has exited
	return slices.ContainsFunc(files, func(f os.DirEntry) bool {
		link, err := os.Readlink(dir + f.Name())
		return err == nil && link == name
	})
}
