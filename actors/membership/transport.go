package membership

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/troupedb/troupe/actors/nodeauth"
)

// maxStreams limits the concurrent connections to the gossip port. memberlist has no limit of its own, and each
// connection can hold memory until it times out.
const maxConns = 128

// transport wraps memberlist's transport to authenticate and limit connections. memberlist would otherwise buffer up to
// 20 MB from any sender before trying to decrypt it.
type transport struct {
	*memberlist.NetTransport
	auth      nodeauth.Server
	discovery net.Listener // nil if the node has no discovery port
	streams   chan net.Conn
	open      atomic.Int32
	logs      *logAdapter
	ctx       context.Context // cancelled by Shutdown
	cancel    context.CancelFunc
}

func newTransport(c *Config, port int, logger *log.Logger, logs *logAdapter) (*transport, error) {
	inner, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
		BindAddrs: []string{c.Bind}, BindPort: port, Logger: logger,
	})
	if err != nil {
		return nil, err
	}
	t := &transport{NetTransport: inner, streams: make(chan net.Conn), logs: logs}
	// The recipient is not checked. Everything after the handshake is encrypted, so an attacker gains nothing by
	// relaying the handshake to another node.
	t.auth = nodeauth.Server{Secret: c.Secret, Purpose: nodeauth.Gossip, IsRecipient: func(string) bool { return true }}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	go t.acceptLoop()
	return t, nil
}

// listenForDiscovery opens an additional listener on the first free discovery port, and returns that port. It returns 0
// if the node cannot be reached on loopback or no port is free.
func (t *transport) listenForDiscovery(c *Config) int {
	if ip := net.ParseIP(c.Bind); !ip.IsLoopback() && !ip.IsUnspecified() {
		return 0
	}
	for port := c.BasePort; port < c.BasePort+PortSpan; port++ {
		l, err := net.Listen("tcp", net.JoinHostPort(c.loopback(), strconv.Itoa(port)))
		if err != nil {
			continue
		}
		t.discovery = l
		go func() {
			for {
				switch conn, err := l.Accept(); {
				case err == nil:
					go t.admit(conn)
				case errors.Is(err, net.ErrClosed):
					return
				default: // The process may have run out of file descriptors.
					time.Sleep(discoverInterval)
				}
			}
		}()
		return port
	}
	t.logs.logger.Warn("no free discovery port: other local nodes need --join to find this node",
		"first", c.BasePort, "last", c.BasePort+PortSpan-1)
	return 0
}

// listen opens the configured port or, if there is none, the first free discovery port.
func (c *Config) listen(logger *log.Logger, logs *logAdapter) (*transport, int, error) {
	if c.Port != 0 {
		deadline := time.Now().Add(bindTimeout)
		for {
			t, err := newTransport(c, c.Port, logger, logs)
			if err == nil {
				return t, c.Port, nil
			}
			if !isAddrInUse(err) || time.Now().After(deadline) {
				return nil, 0, fmt.Errorf("open gossip port: %w", err)
			}
			time.Sleep(bindTimeout / 40)
		}
	}
	for port := c.BasePort; port < c.BasePort+PortSpan; port++ {
		t, err := newTransport(c, port, logger, logs)
		if err == nil {
			return t, port, nil
		}
		if !isAddrInUse(err) {
			return nil, 0, fmt.Errorf("open gossip port: %w", err)
		}
	}
	return nil, 0, fmt.Errorf("no free gossip port in the range %d to %d", c.BasePort, c.BasePort+PortSpan-1)
}

// isAddrInUse reports whether err is EADDRINUSE. It matches the text because memberlist does not wrap the error.
func isAddrInUse(err error) bool { return strings.Contains(err.Error(), syscall.EADDRINUSE.Error()) }

// acceptLoop authenticates incoming connections to the gossip port.
func (t *transport) acceptLoop() {
	for {
		select {
		case c := <-t.NetTransport.StreamCh():
			go t.admit(c)
		case <-t.ctx.Done():
			return
		}
	}
}

// admit authenticates a connection and passes it to memberlist, unless maxStreams connections are already open.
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
	c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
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

// Shutdown implements memberlist.Transport. It stops acceptLoop last, because memberlist's listeners cannot exit until
// the connections they have accepted are consumed.
func (t *transport) Shutdown() error {
	err := t.NetTransport.Shutdown()
	if t.discovery != nil {
		_ = t.discovery.Close()
	}
	t.cancel()
	return err
}

// abandon shuts down a transport that was never handed to a running memberlist.
func (t *transport) abandon() {
	go func() {
		for {
			select {
			case <-t.PacketCh():
			case c := <-t.streams:
				_ = c.Close()
			case <-t.ctx.Done():
				return
			}
		}
	}()
	_ = t.Shutdown()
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
