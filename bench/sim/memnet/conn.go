package memnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"

	"github.com/troupedb/troupe/actors/network"
)

// windowSize limits the bytes that one end has written and the other end has not read.
const windowSize = 4 << 20

const errReset = syscall.ECONNRESET

// conn is one end of a TCP connection. This file has the operations of the process, and tcp.go has those of the host.
type conn struct {
	deadlines
	sender
	process  *Process
	local    netip.AddrPort
	peer     *conn
	received bytes.Buffer
	eof      bool  // the peer's data has ended
	closed   bool  // the process has closed this end
	err      error // why the host has forgotten the connection, or nil
}

var _ network.VirtualConn = (*conn)(nil)

func (p *Process) newConn(local netip.AddrPort) *conn {
	c := &conn{process: p, local: local}
	c.init(p.net)
	c.startKeepAlive(defaultKeepAlive)
	p.conns = append(p.conns, c)
	return c
}

func (c *conn) host() *Host { return c.process.host }

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.local) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.peer.local) }

func (c *conn) Read(b []byte) (int, error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for ; ; c.wait(c.readDeadline) {
		switch {
		case c.closed:
			return 0, opError("read", net.ErrClosed)
		case c.process.paused:
		case expired(c.readDeadline):
			return 0, opError("read", os.ErrDeadlineExceeded)
		case c.received.Len() > 0 || len(b) == 0:
			if c.peer.window() == 0 {
				c.peer.wake()
			}
			return c.received.Read(b)
		case c.eof:
			return 0, io.EOF
		case c.err != nil:
			return 0, opError("read", c.err)
		}
	}
}

func (c *conn) Write(b []byte) (written int, err error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for ; ; c.wait(c.writeDeadline) {
		if expired(c.writeDeadline) {
			return written, opError("write", os.ErrDeadlineExceeded)
		}
		n, err := c.tryWrite(b[written:])
		if written += n; err != nil || written == len(b) {
			return written, err
		}
	}
}

// TryWrite implements network.VirtualConn.
func (c *conn) TryWrite(b []byte) (int, error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	return c.tryWrite(b)
}

func (c *conn) tryWrite(b []byte) (int, error) {
	switch {
	case c.closed:
		return 0, opError("write", net.ErrClosed)
	case c.err != nil:
		return 0, opError("write", c.err)
	}
	n := min(len(b), c.window())
	if n > 0 {
		c.send(bytes.Clone(b[:n]))
	}
	return n, nil
}

// window returns how many bytes can be written without blocking.
func (c *conn) window() int { return windowSize - c.queuedBytes - c.peer.received.Len() }

func (c *conn) Close() error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if c.closed {
		return opError("close", net.ErrClosed)
	}
	c.close()
	return nil
}

// close closes this end. The host keeps delivering what has been written.
func (c *conn) close() {
	if c.err == nil {
		c.send(nil)
	}
	c.closed, c.received = true, bytes.Buffer{}
	c.keepAliveTimer.Stop()
	c.process.conns = slices.DeleteFunc(c.process.conns, func(other *conn) bool { return other == c })
	c.wake()
	c.peer.wake()
}

// Abort implements network.VirtualConn.
func (c *conn) Abort() {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if !c.closed {
		c.abort()
	}
}

func (c *conn) abort() {
	c.fail(errReset)
	c.sendReset()
	c.close()
}

// EnableProbes implements network.VirtualConn.
func (c *conn) EnableProbes() {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.keepAliveTimer.Stop()
	c.startKeepAlive(fastKeepAlive)
}

// Unacknowledged implements network.VirtualConn.
func (c *conn) Unacknowledged() int {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	return c.retransmissions
}
