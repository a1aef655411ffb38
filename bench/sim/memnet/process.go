package memnet

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"syscall"

	"github.com/troupedb/troupe/actors/network"
)

// Process is the network as one process sees it. Once the process has ended, its operations fail with net.ErrClosed.
type Process struct {
	waiter
	host      *Host
	paused    bool
	ended     bool
	listeners map[uint16]*listener
	udp       map[uint16]*packetConn
	conns     []*conn // the open connections, oldest first
}

var _ network.Network = (*Process)(nil)

// Start turns the host on if it is off, and starts a process. It kills any process that is still running.
func (h *Host) Start() *Process {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.endProcess()
	h.off = false
	h.process = &Process{host: h, listeners: map[uint16]*listener{}, udp: map[uint16]*packetConn{}}
	h.process.init(h.net)
	return h.process
}

// Kill ends the host's process, if there is one. The host closes the process's sockets.
func (h *Host) Kill() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.endProcess()
}

// PowerOff ends the host's process without notifying its peers. The host is unreachable until Start is called.
func (h *Host) PowerOff() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.off = true
	if h.process != nil {
		for _, c := range h.process.conns {
			c.fail(errReset)
		}
	}
	h.endProcess()
}

func (h *Host) endProcess() {
	p := h.process
	if p == nil {
		return
	}
	h.process, p.ended, p.paused = nil, true, false
	for _, port := range slices.Sorted(maps.Keys(p.listeners)) {
		p.listeners[port].close()
	}
	for _, port := range slices.Sorted(maps.Keys(p.udp)) {
		p.udp[port].close()
	}
	for _, c := range slices.Clone(p.conns) {
		c.close()
	}
	p.wake()
}

// Pause blocks the process's reads, accepts and dials until Resume is called. What it writes to a connection in the
// meantime is sent after Resume, and its UDP packets are dropped. Writes do not block, because the process's goroutines
// keep running and may write while they hold a mutex.
func (p *Process) Pause() {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	p.paused = !p.ended
}

// Resume undoes Pause.
func (p *Process) Resume() {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	p.paused = false
	for _, port := range slices.Sorted(maps.Keys(p.listeners)) {
		p.listeners[port].wake()
	}
	for _, port := range slices.Sorted(maps.Keys(p.udp)) {
		p.udp[port].wake()
	}
	for _, c := range p.conns {
		c.wake()
	}
	p.wake()
}

// LookupIP implements network.Network. Only IP addresses resolve.
func (p *Process) LookupIP(_ context.Context, host string) ([]net.IP, error) {
	if ip := net.ParseIP(host); ip != nil {
		return []net.IP{ip}, nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}

// bindAddress returns the local address for a new socket. inUse reports whether a port is taken.
func (p *Process) bindAddress(address string, inUse func(uint16) bool) (netip.AddrPort, error) {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	number, err := strconv.ParseUint(portText, 10, 16)
	port := uint16(number)
	switch {
	case err != nil:
	case p.ended:
		err = net.ErrClosed
	case host != "" && host != p.host.ip.String() && !net.ParseIP(host).IsUnspecified():
		err = syscall.EADDRNOTAVAIL
	case inUse(port):
		err = syscall.EADDRINUSE
	}
	for err == nil && (port == 0 || inUse(port)) {
		port = p.host.ephemeralPort()
	}
	return netip.AddrPortFrom(p.host.ip, port), err
}

// firstEphemeralPort is the start of the range that ends at 65535 and supplies ports that the caller does not choose.
const firstEphemeralPort = 32768

func (h *Host) ephemeralPort() uint16 {
	h.lastPort = max(h.lastPort+1, firstEphemeralPort)
	return h.lastPort
}

// opError wraps an error as package net does.
func opError(op string, err error) error { return &net.OpError{Op: op, Net: "memnet", Err: err} }
