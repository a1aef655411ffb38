package membership

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/nodeauth"
)

// maxConns limits the concurrent connections to the gossip port. memberlist has no limit of its own, and each
// connection can hold memory until it times out.
const maxConns = 128

// transport implements memberlist.NodeAwareTransport. It authenticates and limits connections, because memberlist would
// otherwise buffer up to 20 MB from any sender before trying to decrypt it.
type transport struct {
	network   network.Network
	listener  net.Listener
	udp       net.PacketConn
	discovery net.Listener // nil if the node has no discovery port
	auth      nodeauth.Server
	streams   chan net.Conn
	packets   chan *memberlist.Packet
	open      atomic.Int32
	logs      *logAdapter
	ctx       context.Context // cancelled by Shutdown
	cancel    context.CancelFunc
	loops     sync.WaitGroup
}

func newTransport(c *Config, port int, logs *logAdapter) (*transport, error) {
	listener, udp, err := openSockets(c, port)
	if err != nil {
		return nil, err
	}
	t := &transport{
		network: c.Network, listener: listener, udp: udp, logs: logs,
		streams: make(chan net.Conn), packets: make(chan *memberlist.Packet),
	}
	// The recipient is not checked. Everything after the handshake is encrypted, so an attacker gains nothing by
	// relaying the handshake to another node.
	t.auth = nodeauth.Server{Secret: c.Secret, Purpose: nodeauth.Gossip, IsRecipient: func(string) bool { return true }}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.loops.Go(func() { t.acceptLoop(listener) })
	t.loops.Go(t.receiveLoop)
	return t, nil
}

// listenForDiscovery opens an additional listener on the first free discovery port, and returns that port. It returns 0
// if the node cannot be reached on loopback or no port is free.
func (t *transport) listenForDiscovery(c *Config) int {
	if ip := net.ParseIP(c.Bind); !ip.IsLoopback() && !ip.IsUnspecified() {
		return 0
	}
	for port := c.BasePort; port < c.BasePort+PortSpan; port++ {
		l, err := c.Network.Listen("tcp", net.JoinHostPort(c.loopback(), strconv.Itoa(port)))
		if err != nil {
			continue
		}
		t.discovery = l
		t.loops.Go(func() { t.acceptLoop(l) })
		return port
	}
	t.logs.logger.Warn("no free discovery port: other local nodes need --join to find this node",
		"first", c.BasePort, "last", c.BasePort+PortSpan-1)
	return 0
}

// listen opens the configured port or, if there is none, the first free discovery port.
func (c *Config) listen(logs *logAdapter) (*transport, int, error) {
	if c.Port != 0 {
		deadline := time.Now().Add(bindTimeout)
		for {
			t, err := newTransport(c, c.Port, logs)
			if err == nil {
				return t, c.Port, nil
			}
			if !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(deadline) {
				return nil, 0, fmt.Errorf("open gossip port: %w", err)
			}
			time.Sleep(bindTimeout / 40)
		}
	}
	for port := c.BasePort; port < c.BasePort+PortSpan; port++ {
		t, err := newTransport(c, port, logs)
		if err == nil {
			return t, port, nil
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			return nil, 0, fmt.Errorf("open gossip port: %w", err)
		}
	}
	return nil, 0, fmt.Errorf("no free gossip port in the range %d to %d", c.BasePort, c.BasePort+PortSpan-1)
}

// admit authenticates a connection and passes it to memberlist, unless maxConns connections are already open.
func (t *transport) admit(c net.Conn) {
	if err := t.auth.Accept(t.ctx, c); err != nil {
		if !errors.Is(err, io.EOF) && t.ctx.Err() == nil {
			t.logs.badInputs.Add(1)
			t.logs.warn("gossip connection refused", fmt.Sprintf("%s: %v", c.RemoteAddr(), err))
		}
		return
	}
	if t.open.Add(1) > maxConns {
		t.open.Add(-1)
		t.logs.badInputs.Add(1)
		t.logs.warn("too many gossip connections", c.RemoteAddr().String())
		_ = c.Close()
		return
	}
	select {
	case t.streams <- &countedConn{Conn: c, open: &t.open}:
	case <-t.ctx.Done():
		_ = c.Close()
	}
}

// DialTimeout implements memberlist.Transport.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	c, err := t.network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	if err := t.auth.Secret.Connect(ctx, c, nodeauth.Gossip, ""); err != nil {
		return nil, err
	}
	return c, nil
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(a.Addr, timeout)
}

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown implements memberlist.Transport. It may be called more than once.
func (t *transport) Shutdown() error {
	t.cancel()
	_ = t.listener.Close()
	_ = t.udp.Close()
	if t.discovery != nil {
		_ = t.discovery.Close()
	}
	t.loops.Wait()
	return nil
}

// countedConn decrements the count of open connections when it is closed.
type countedConn struct {
	net.Conn
	open   *atomic.Int32
	closed atomic.Bool
}

func (c *countedConn) Close() error {
	if !c.closed.Swap(true) {
		c.open.Add(-1)
	}
	return c.Conn.Close()
}
