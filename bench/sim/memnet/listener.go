package memnet

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"time"
)

const (
	// maxBacklog limits the connections that wait to be accepted. Further attempts are ignored, as on Linux.
	maxBacklog = 4096
	// connectRetryInterval is how often an unanswered attempt to connect is repeated.
	connectRetryInterval = time.Second
)

// listener implements net.Listener.
type listener struct {
	waiter
	process *Process
	addr    netip.AddrPort
	backlog []*conn
	closed  bool
}

// Listen implements network.Network.
func (p *Process) Listen(_, address string) (net.Listener, error) {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	addr, err := p.bindAddress(address, func(port uint16) bool { return p.listeners[port] != nil })
	if err != nil {
		return nil, opError("listen", err)
	}
	l := &listener{process: p, addr: addr}
	l.init(p.net)
	p.listeners[addr.Port()] = l
	return l, nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }

func (l *listener) Accept() (net.Conn, error) {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	for !l.closed && (len(l.backlog) == 0 || l.process.paused) {
		l.changed.Wait()
	}
	if l.closed {
		return nil, opError("accept", net.ErrClosed)
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

func (l *listener) Close() error {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	if l.closed {
		return opError("close", net.ErrClosed)
	}
	l.close()
	return nil
}

func (l *listener) close() {
	delete(l.process.listeners, l.addr.Port())
	for _, c := range l.backlog {
		c.abort()
	}
	l.closed, l.backlog = true, nil
	l.wake()
}

// Dial implements network.Network. If the address is unreachable, it waits until ctx is done.
func (p *Process) Dial(ctx context.Context, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, opError("dial", err)
	}
	defer context.AfterFunc(ctx, func() {
		p.net.mu.Lock()
		defer p.net.mu.Unlock()
		p.wake()
	})()
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	host := p.net.hosts[to.Addr()]
	if host == nil {
		return nil, opError("dial", syscall.EHOSTUNREACH)
	}
	for delay := time.Duration(0); ; delay = connectRetryInterval {
		delay += p.net.transitTime(p.host, host) + p.net.transitTime(host, p.host)
		if err := p.sleep(ctx, delay); err != nil {
			return nil, opError("dial", err)
		}
		if p.net.link(p.host, host).rejects {
			return nil, opError("dial", syscall.ECONNREFUSED)
		}
		if !p.net.passes(p.host, host) || !p.net.passes(host, p.host) || p.net.link(p.host, host).blocked == to.Port() {
			continue
		}
		if host.process == nil || host.process.listeners[to.Port()] == nil {
			return nil, opError("dial", syscall.ECONNREFUSED)
		}
		if l := host.process.listeners[to.Port()]; len(l.backlog) < maxBacklog {
			return p.connect(l), nil
		}
	}
}

// sleep waits for d and for the end of any pause. It fails if ctx is done or the process ends first.
func (p *Process) sleep(ctx context.Context, d time.Duration) error {
	for until := time.Now().Add(d); ; p.wait(until) {
		switch {
		case p.ended:
			return net.ErrClosed
		case ctx.Err() != nil:
			return ctx.Err()
		case expired(until) && !p.paused:
			return nil
		}
	}
}

// connect establishes a connection to l and returns the client's end.
func (p *Process) connect(l *listener) *conn {
	client, server := p.newConn(netip.AddrPortFrom(p.host.ip, p.host.ephemeralPort())), l.process.newConn(l.addr)
	client.peer, server.peer = server, client
	l.backlog = append(l.backlog, server)
	l.wake()
	return client
}
