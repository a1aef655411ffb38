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

// proxyHost is where nodes behind a proxy are reached, at the ports that they have on
// their own address: their flags tell apart the hosts of the two, not the ports.
const proxyHost = "127.0.0.2"

// link is one direction between two nodes.
type proxyLink struct{ from, to *node }

// flow is what goes along a link to one of the ports "gossip", "control" and "data",
// or comes back from it.
type flow struct {
	proxyLink
	port string
}

// proxy is a network of the test's own, for machines that refuse to make one. All that
// nodes say to each other goes through it. A cut holds TCP back as a network does that
// loses every packet: nothing arrives, nobody is told, and what was sent before one
// end gave up arrives late. What it cannot do is to leave the call of a connection
// unanswered: who calls is known only afterwards. Such a connection hangs from there
// on.
type proxy struct {
	t       *testing.T
	sockets map[*node]*net.UDPConn   // where its packets arrive
	senders map[netip.AddrPort]*node // by where their packets come from
	wg      sync.WaitGroup

	mu        sync.Mutex
	changed   sync.Cond // cuts or ended
	closed    bool
	cuts      map[proxyLink]bool
	forwarded map[flow]int // bytes
	pids      map[*node]int
	open      map[io.Closer]bool
	conns     map[*net.TCPConn]proxyLink // connections that were carried, by their callers' ends
}

// behindProxy puts the nodes of a cluster, which have not been started yet, behind a
// proxy.
func newProxyNetwork(t *testing.T, c *cluster) network {
	t.Helper()
	p := &proxy{
		t: t, sockets: map[*node]*net.UDPConn{}, senders: map[netip.AddrPort]*node{},
		cuts: map[proxyLink]bool{}, forwarded: map[flow]int{}, pids: map[*node]int{}, open: map[io.Closer]bool{}, conns: map[*net.TCPConn]proxyLink{},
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

// keep closes c with the proxy, at once if that has ended.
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

// end waits until nothing of the proxy is left.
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

// set cuts or heals. A cut of what never came this way would show nothing.
func (p *proxy) setCut(cut bool, from *node, to []*node) {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range to {
		l := proxyLink{from, n}
		p.cuts[l] = cut
		for _, port := range []string{"gossip", "control", "data"} {
			if p.forwarded[flow{l, port}] == 0 {
				p.t.Errorf("of what %s says to %s, no %s has come through the proxy", from.name, n.name, port)
			}
		}
	}
	p.changed.Broadcast()
}

// giveUp ends the connections that are cut for their callers, as these do by themselves where no proxy acknowledges their packets.
func (p *proxy) resetCutConns() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c, l := range p.conns {
		if p.cuts[l] {
			reset(c)
		}
	}
}

// carryPackets takes the packets for a node. Each comes from its sender's gossip port,
// and reaches the node from where that is reached.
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
			_, _ = p.sockets[from].WriteToUDPAddrPort(buf[:size], bound) // the network may lose it
		}
	}
}

// lets tells whether a packet gets through, and counts it then.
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

// connect carries one connection to a node. Its beginning needs both directions, as a
// handshake does; one that was given up before never was.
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

// pump carries what is said from src to dst, and how it ends.
func (p *proxy) pump(dst, src *net.TCPConn, along, back flow) {
	buf := make([]byte, 64<<10)
	for {
		size, err := src.Read(buf)
		if !p.awaitOpen(along, size) {
			return
		}
		if _, failed := dst.Write(buf[:size]); failed != nil {
			if p.awaitOpen(back, 0) {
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

// pass waits until bytes get through, and counts them then; not if the proxy ends.
func (p *proxy) awaitOpen(f flow, size int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.cuts[f.proxyLink] && !p.closed {
		p.changed.Wait()
	}
	p.forwarded[f] += size
	return !p.closed
}

// reset closes a connection as one that is not there any more.
func reset(c *net.TCPConn) {
	_ = c.SetLinger(0)
	_ = c.Close()
}

// caller returns the node whose process has the other end of a connection, nil: none
// has. Its address does not tell, as nodes call from any port.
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

// socketOf names the socket of a TCP connection of this machine, as the folders of
// the files that processes have open do, "": there is none. It asks the kernel for this one
// (sock_diag(7)): to read the table of all takes so long that nodes whose connections break,
// and who make new ones, would have the machine do little else.
func socketOf(local, remote net.Addr) string {
	const request, inodeAt, noCookie = 72, 84, "\xff\xff\xff\xff\xff\xff\xff\xff"
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return ""
	}
	defer unix.Close(fd)
	from, to := local.(*net.TCPAddr), remote.(*net.TCPAddr)
	native, wire := binary.NativeEndian, binary.BigEndian
	b := native.AppendUint32(make([]byte, 0, request), request)
	b = native.AppendUint16(b, unix.SOCK_DIAG_BY_FAMILY)
	b = native.AppendUint16(b, unix.NLM_F_REQUEST)
	b = append(b, make([]byte, 8)...) // number and sender
	b = append(b, unix.AF_INET, unix.IPPROTO_TCP, 0, 0)
	b = native.AppendUint32(b, ^uint32(0)) // in any state
	b = wire.AppendUint16(wire.AppendUint16(b, uint16(from.Port)), uint16(to.Port))
	b = append(append(b, from.IP.To4()...), make([]byte, 12)...)
	b = append(append(b, to.IP.To4()...), make([]byte, 12)...)
	b = append(append(b, 0, 0, 0, 0), noCookie...) // on any interface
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

// holds tells whether a process has a file open.
func hasOpenFile(pid int, name string) bool {
	dir := fmt.Sprintf("/proc/%d/fd/", pid)
	files, _ := os.ReadDir(dir) // nothing, if it has ended
	return slices.ContainsFunc(files, func(f os.DirEntry) bool {
		link, err := os.Readlink(dir + f.Name())
		return err == nil && link == name
	})
}
