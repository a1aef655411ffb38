package memnet

import (
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"
)

// Net is a network of hosts. All types in this package are safe for concurrent use.
type Net struct {
	seed    uint64
	latency time.Duration

	mu    sync.Mutex // guards all mutable state of the network, including its processes and sockets
	hosts map[netip.Addr]*Host
	links map[[2]*Host]*link
}

// link is one direction of the path between two hosts.
type link struct {
	cut     bool
	rejects bool          // new connections are refused
	blocked uint16        // the port whose connections lose all packets, or 0
	delay   time.Duration // in addition to the network's latency
	// Each link has its own generator, so that traffic on one link does not change the delays on another.
	random *rand.Rand
}

// New returns a network without hosts. A packet takes between latency/2 and 3*latency/2, as determined by seed. latency
// must be positive.
func New(seed uint64, latency time.Duration) *Net {
	return &Net{seed: seed, latency: latency, hosts: map[netip.Addr]*Host{}, links: map[[2]*Host]*link{}}
}

// Host is a machine with one IP address.
type Host struct {
	net      *Net
	ip       netip.Addr
	index    uint64
	off      bool
	process  *Process // nil if no process is running
	lastPort uint16   // the most recent ephemeral port
	// bandwidth is in bytes per second for each direction, or 0 if it is unlimited. sentUntil and receivedUntil are the
	// times until which the two directions are occupied.
	bandwidth                int
	sentUntil, receivedUntil time.Time
}

// AddHost adds a host that has power but no process.
func (n *Net) AddHost(ip netip.Addr) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &Host{net: n, ip: ip, index: uint64(len(n.hosts))}
	n.hosts[ip] = h
	return h
}

// IP returns the host's address.
func (h *Host) IP() netip.Addr { return h.ip }

// SetBandwidth limits the bytes per second that the host's connections send in total, and those that they receive. Zero
// removes the limit.
func (h *Host) SetBandwidth(bytesPerSecond int) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.bandwidth = bytesPerSecond
}

// maxUnqueuedBytes is the size of the largest write that does not wait for a host's bandwidth. Connections share a real
// link fairly, so a heartbeat does not wait for the bulk data of another connection.
const maxUnqueuedBytes = 8 << 10

// transferTime returns how long the hosts' bandwidths delay a write of the given size.
func transferTime(from, to *Host, size int) time.Duration {
	occupy := func(until *time.Time, bandwidth int) time.Duration {
		if bandwidth == 0 || size <= maxUnqueuedBytes {
			return 0
		}
		wait := max(time.Until(*until), 0) + time.Duration(size)*time.Second/time.Duration(bandwidth)
		*until = time.Now().Add(wait)
		return wait
	}
	return max(occupy(&from.sentUntil, from.bandwidth), occupy(&to.receivedUntil, to.bandwidth))
}

// Cut drops all packets from one host to another until Repair is called. The other direction is unaffected.
func (n *Net) Cut(from, to *Host) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).cut = true
}

// Reject refuses new connections from one host to another until Repair is called, as a firewall can.
func (n *Net) Reject(from, to *Host) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).rejects = true
}

// BlockPort drops all packets of the connections from one host to a port of another until Repair is called, as a
// firewall can. A link has at most one blocked port.
func (n *Net) BlockPort(from, to *Host, port uint16) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).blocked = port
}

// Repair undoes Cut, Reject and BlockPort.
func (n *Net) Repair(from, to *Host) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.link(from, to)
	l.cut, l.rejects, l.blocked = false, false, 0
}

// SetDelay sets the additional delay of the packets that are sent from one host to another from now on.
func (n *Net) SetDelay(from, to *Host, delay time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).delay = delay
}

// Reset resets both ends of the connections between two hosts, and discards the data that is in flight. If port is not
// 0, it resets only the connections that have that port at one end.
func (n *Net) Reset(a, b *Host, port uint16) { n.reset(a, b, port, true) }

// ResetOneEnd is like Reset, but resets only the ends at a. b finds out when it next sends on such a connection.
func (n *Net) ResetOneEnd(a, b *Host, port uint16) { n.reset(a, b, port, false) }

func (n *Net) reset(a, b *Host, port uint16, bothEnds bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if a.process == nil {
		return
	}
	for _, c := range a.process.conns {
		if c.peer.host() == b && (port == 0 || c.local.Port() == port || c.peer.local.Port() == port) {
			c.fail(errReset)
			if bothEnds {
				c.peer.fail(errReset)
			}
		}
	}
}

func (n *Net) link(from, to *Host) *link {
	l := n.links[[2]*Host{from, to}]
	if l == nil {
		l = &link{random: rand.New(rand.NewPCG(n.seed, from.index<<32|to.index))}
		n.links[[2]*Host{from, to}] = l
	}
	return l
}

// passes reports whether a packet from one host can reach another at this instant.
func (n *Net) passes(from, to *Host) bool { return !to.off && !n.link(from, to).cut }

// transitTime returns how long the next packet from one host to another takes.
func (n *Net) transitTime(from, to *Host) time.Duration {
	l := n.link(from, to)
	return l.delay + n.latency/2 + time.Duration(l.random.Int64N(int64(n.latency)))
}

// after calls f with the mutex held once d has passed.
func (n *Net) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		f()
	})
}

// sendPacket calls arrive with the mutex held when a packet arrives. A lost packet is not retransmitted.
func (n *Net) sendPacket(from, to *Host, arrive func()) {
	n.after(n.transitTime(from, to), func() {
		if n.passes(from, to) {
			arrive()
		}
	})
}

// waiter lets a socket's callers wait for a change in its state. Its methods require the network's mutex.
type waiter struct {
	net     *Net
	changed sync.Cond
}

func (w *waiter) init(n *Net) { w.net, w.changed.L = n, &n.mu }

func (w *waiter) wake() { w.changed.Broadcast() }

// wait returns after a call to wake, or at the deadline unless that is zero or has already passed.
func (w *waiter) wait(deadline time.Time) {
	if d := time.Until(deadline); d > 0 {
		defer w.net.after(d, w.wake).Stop()
	}
	w.changed.Wait()
}

// deadlines implements the deadline methods of net.Conn and net.PacketConn.
type deadlines struct {
	waiter
	readDeadline, writeDeadline time.Time
}

func (d *deadlines) SetDeadline(t time.Time) error {
	d.set(&d.readDeadline, t)
	return d.SetWriteDeadline(t)
}

func (d *deadlines) SetReadDeadline(t time.Time) error {
	d.set(&d.readDeadline, t)
	return nil
}

func (d *deadlines) SetWriteDeadline(t time.Time) error {
	d.set(&d.writeDeadline, t)
	return nil
}

func (d *deadlines) set(deadline *time.Time, t time.Time) {
	d.net.mu.Lock()
	defer d.net.mu.Unlock()
	*deadline = t
	d.wake()
}

func expired(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }
