package sim

import (
	"slices"

	"github.com/troupedb/troupe/shard/storage/changelog"
)

// With TightLimits, each connection holds its output in a production changelog.OutputQueue, and the production
// changelog.Limits decides when to stop reading from the connection. Backpressure applies to inbound peer connections
// and to client connections. Several clients share each client connection, which simulates pipelining. A node always
// reads from its outbound peer connections, but stops forwarding commands while too much data is unsent. Replication
// links are not affected.

const (
	// clientConns is the number of client connections per process. All clients share them.
	clientConns = 2
	// maxUnsentBytes is the number of unsent or unread bytes on a peer connection above which no more commands are
	// forwarded.
	maxUnsentBytes = 128
)

// tightLimits are low enough that a few replies exceed them.
var tightLimits = changelog.Limits{Output: 24, TotalOutput: 32, Uncommitted: 64}

// gatedConns holds a process's connections in worlds with TightLimits.
type gatedConns struct {
	all     []*gatedConn
	clients [clientConns]*gatedConn
}

// gatedConn is a connection that a process reads from, subject to backpressure. A nil gatedConn has no limits.
type gatedConn struct {
	p         *process
	unordered bool // Frames that are ready may overtake held frames.
	held      changelog.OutputQueue
	frames    []heldFrame // describes the bytes in held, frame by frame
	unread    []input
	reads     int // the number of inputs read
}

// heldFrame is a reply or a saga response that is held until its log position is committed.
type heldFrame struct {
	output
	size  int
	wrote logRange
	reads int // the value of gatedConn.reads when the frame was queued
}

// logRange is the range of log records that one input produced.
type logRange struct{ from, to uint64 }

// input is an unread command, saga request or saga response.
type input struct {
	size   int
	handle func()
}

// newGatedConn returns a new connection of p, or nil in worlds without tight limits.
func newGatedConn(p *process, unordered bool) *gatedConn {
	if !p.w.opts.Faults.TightLimits {
		return nil
	}
	conn := &gatedConn{p: p, unordered: unordered}
	p.conns.all = append(p.conns.all, conn)
	return conn
}

// connTo returns the client's connection to p.
func (c *client) connTo(p *process) *gatedConn {
	conn := &p.conns.clients[c.index%clientConns]
	if *conn == nil {
		*conn = newGatedConn(p, false)
	}
	return *conn
}

// read queues an input. The process calls handle when it reads the input from the connection.
func (conn *gatedConn) read(size int, handle func()) {
	if conn == nil {
		handle()
		return
	}
	conn.unread = append(conn.unread, input{size, handle})
	if conn.resume(); len(conn.unread) == 0 {
		return
	}
	s := &conn.p.w.Stats
	if conn.unordered {
		s.PeersStopped++
	} else {
		s.ClientsStopped++
	}
	switch {
	case conn.held.Len() >= tightLimits.Output:
		s.ForOutput++
	case conn.p.conns.held() >= tightLimits.TotalOutput:
		s.ForHeld++
	default:
		s.ForUncommitted++
	}
}

// resume reads queued input until a limit is exceeded.
func (conn *gatedConn) resume() {
	for p := conn.p; len(conn.unread) > 0 && !p.dead &&
		(conn.held.Empty() || !tightLimits.Exceeded(&conn.held, p.conns.held(), p.log)); {
		next := conn.unread[0]
		conn.unread = conn.unread[1:]
		conn.reads++
		next.handle()
	}
}

// send sends output on the connection once the log is committed up to the position that the output depends on.
func (conn *gatedConn) send(p *process, size int, wrote logRange, out output) {
	if conn == nil || out.position <= p.written && (conn.unordered || conn.held.Empty()) {
		p.gate(out.position, out.send)
		return
	}
	size = max(size, 1) // A "client is blocked" notification has no text but still needs a queue entry.
	conn.held.Add(make([]byte, size), out.position)
	conn.frames = append(conn.frames, heldFrame{out, size, wrote, conn.reads})
}

// release sends the held output that depends only on committed positions, and resumes reading from the connections.
func (g *gatedConns) release(committed uint64) {
	for _, conn := range g.all {
		for left := len(conn.held.Release(committed)); left > 0; {
			f := conn.frames[0]
			if conn.frames, left = conn.frames[1:], left-f.size; f.position > committed {
				conn.p.w.fail("node %d sends output that depends on position %d, but the log is committed only "+
					"up to %d",
					conn.p.number, f.position, committed)
			}
			f.send()
		}
		if len(conn.unread) > 0 {
			conn.p.after(0, conn.resume)
		}
	}
}

// held returns the total number of bytes of held output.
func (g *gatedConns) held() (bytes int64) {
	for _, conn := range g.all {
		bytes += int64(conn.held.Len())
	}
	return bytes
}

// hasPending reports whether any connection has held output or unread input.
func (g *gatedConns) hasPending() bool {
	return slices.ContainsFunc(g.all, func(conn *gatedConn) bool { return len(conn.frames)+len(conn.unread) > 0 })
}

// full reports whether the peer is too far behind to accept more commands. Socket buffers are not simulated.
func (c *peerConn) full() bool {
	if c.remoteEnd == nil {
		return false
	}
	unsent := c.gated
	for _, in := range c.remoteEnd.unread {
		unsent += in.size
	}
	return unsent > maxUnsentBytes
}

// checkLimits checks that no connection was read while a backpressure limit was exceeded. It ignores the frames queued
// since each connection's last read, because calls that were already in progress may exceed the limits. Toward the
// uncommitted limit, it counts only the records written by single-key commands and saga requests.
func (w *World) checkLimits() {
	for _, n := range w.machines() {
		p := n.p
		if p == nil {
			continue
		}
		var held int64
		var uncommitted uint64
		for _, conn := range p.conns.all {
			connHeld := 0
			for _, f := range conn.frames {
				if f.reads < conn.reads {
					connHeld += f.size
					uncommitted += f.wrote.to - min(f.wrote.to, max(f.wrote.from, p.log.Committed()))
				}
			}
			if held += int64(connHeld); connHeld >= tightLimits.Output {
				w.fail("node %d read from a connection with %d bytes of held output", p.number, connHeld)
			}
		}
		if held >= tightLimits.TotalOutput || uncommitted >= tightLimits.Uncommitted {
			w.fail("node %d read from connections with %d bytes of held output and %d bytes of uncommitted records",
				p.number, held, uncommitted)
		}
	}
}
