package sim

import (
	"slices"

	"github.com/troupedb/troupe/shard/storage/changelog"
)

// With TightLimits, each connection holds its output in the production queue, and the production rule
// (changelog.Limits) decides when to stop reading from it. This applies to client connections, which several clients
// share as if they were pipelining, and to peer connections that other nodes opened. The node that opened a peer
// connection always reads from it, but stops forwarding commands while much data is unsent. Replication links are not
// affected.

const (
	// clientConns is the number of connections to a process that all clients share.
	clientConns = 2
	// maxUnsentBytes is the number of unsent or unread bytes on a peer connection above which no more commands are
	// forwarded.
	maxUnsentBytes = 128
)

// tightLimits are so low that a few replies reach them.
var tightLimits = changelog.Limits{Output: 24, TotalOutput: 32, Uncommitted: 64}

// gatedConns holds the connections of a process in a world with tight limits.
type gatedConns struct {
	all     []*gatedConn
	clients [clientConns]*gatedConn
}

// gatedConn is a connection that a process reads from, subject to backpressure. A nil gatedConn has no limits.
type gatedConn struct {
	p         *process
	unordered bool // Frames that need not wait overtake those that do.
	held      changelog.OutputQueue
	frames    []heldFrame // the frames in held
	unread    []input
	reads     int // the number of inputs read
}

// heldFrame is a reply or a saga response that waits for the log.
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
func newGatedConn(p *process, apart bool) *gatedConn {
	if !p.w.o.Faults.TightLimits {
		return nil
	}
	o := &gatedConn{p: p, unordered: apart}
	p.conns.all = append(p.conns.all, o)
	return o
}

// connTo returns the client's connection to p.
func (c *client) connTo(p *process) *gatedConn {
	o := &p.conns.clients[c.index%clientConns]
	if *o == nil {
		*o = newGatedConn(p, false)
	}
	return *o
}

// read queues an input. The process calls handle when it reads the input from the connection.
func (o *gatedConn) read(size int, handle func()) {
	if o == nil {
		handle()
		return
	}
	o.unread = append(o.unread, input{size, handle})
	if o.resume(); len(o.unread) == 0 {
		return
	}
	s := &o.p.w.Stats
	if o.unordered {
		s.PeersStopped++
	} else {
		s.ClientsStopped++
	}
	switch {
	case o.held.Len() >= tightLimits.Output:
		s.ForOutput++
	case o.p.conns.held() >= tightLimits.TotalOutput:
		s.ForHeld++
	default:
		s.ForUncommitted++
	}
}

// resume reads queued input until a limit is exceeded.
func (o *gatedConn) resume() {
	for p := o.p; len(o.unread) > 0 && !p.dead &&
		(o.held.Empty() || !tightLimits.Exceeded(&o.held, p.conns.held(), p.log)); {
		next := o.unread[0]
		o.unread = o.unread[1:]
		o.reads++
		next.handle()
	}
}

// send sends output on the connection once the log is committed up to the position that the output depends on.
func (o *gatedConn) send(p *process, size int, wrote logRange, out output) {
	if o == nil || out.after <= p.written && (o.unordered || o.held.Empty()) {
		p.gate(out.after, out.leave)
		return
	}
	size = max(size, 1) // The notification that a client is blocked has no text.
	o.held.Add(make([]byte, size), out.after)
	o.frames = append(o.frames, heldFrame{out, size, wrote, o.reads})
}

// release sends the output that no longer has to wait, and resumes reading from the connections.
func (all *gatedConns) release(safe uint64) {
	for _, o := range all.all {
		for left := len(o.held.Release(safe)); left > 0; {
			f := o.frames[0]
			if o.frames, left = o.frames[1:], left-f.size; f.after > safe {
				o.p.w.fail("node %d sends output that depends on position %d, but the log is committed only up to %d",
					o.p.number, f.after, safe)
			}
			f.leave()
		}
		if len(o.unread) > 0 {
			o.p.after(0, o.resume)
		}
	}
}

// held returns the total number of bytes of held output.
func (all *gatedConns) held() (bytes int64) {
	for _, o := range all.all {
		bytes += int64(o.held.Len())
	}
	return bytes
}

// hasPending reports whether any connection has held output or unread input.
func (all *gatedConns) waits() bool {
	return slices.ContainsFunc(all.all, func(o *gatedConn) bool { return len(o.frames)+len(o.unread) > 0 })
}

// full reports whether the peer is too far behind to be sent more commands. Socket buffers are not simulated.
func (s *peerConn) full() bool {
	if s.remoteEnd == nil {
		return false
	}
	unsent := s.gated
	for _, in := range s.remoteEnd.unread {
		unsent += in.size
	}
	return unsent > maxUnsentBytes
}

// checkLimits checks that held output and uncommitted records exceed their limits only by what each connection has
// produced since it was last read, that is, by the calls that were in progress then. It counts only the records that
// resulted from reading a single-key command or a saga request.
func (w *World) checkLimits() {
	for _, n := range w.machines() {
		p := n.p
		if p == nil {
			continue
		}
		var held int64
		var unsafe uint64
		for _, o := range p.conns.all {
			own := 0
			for _, f := range o.frames {
				if f.reads < o.reads {
					own, unsafe = own+f.size, unsafe+f.wrote.to-min(f.wrote.to, max(f.wrote.from, p.log.Committed()))
				}
			}
			if held += int64(own); own >= tightLimits.Output {
				w.fail("node %d read from a connection with %d bytes of held output", p.number, own)
			}
		}
		if held >= tightLimits.TotalOutput || unsafe >= tightLimits.Uncommitted {
			w.fail("node %d read from connections with %d bytes of held output and %d bytes of uncommitted records",
				p.number, held, unsafe)
		}
	}
}
