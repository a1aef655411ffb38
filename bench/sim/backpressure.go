package sim

import (
	"slices"

	"github.com/troupedb/troupe/shard/storage/changelog"
)

// In tight worlds output waits in the product's queue of each connection, and the product's rule (changelog.Limits) stops the reading of that: of
// clients, several of which share a connection as in a pipeline, and of streams that other nodes have opened. The node that has opened a stream always
// reads it, and forwards no commands while much is unsent. Links to partners have no part in this.

const (
	// pooled is how many connections all clients have to a process.
	clientConns = 2
	// softStream is how many bytes may wait to be sent on a stream, or to be read there, until no more commands are forwarded.
	maxUnsentBytes = 128
)

// tight are limits that a few replies reach.
var tightLimits = changelog.Limits{Output: 24, TotalOutput: 32, Uncommitted: 64}

// outlets are the connections of a process in a tight world.
type gatedConns struct {
	all     []*gatedConn
	clients [clientConns]*gatedConn
}

// outlet is a connection that a process reads. nil is one without limits, as in other worlds.
type gatedConn struct {
	p         *process
	unordered bool // frames that need not wait overtake those that do
	held      changelog.OutputQueue
	frames    []heldFrame // that held has
	unread    []input
	reads     int // how many inputs were read
}

// heldFrame is a reply or an answer that waits.
type heldFrame struct {
	output
	size  int
	wrote logRange
	reads int // of its outlet when it came
}

// written are the records that the log has got by an input.
type logRange struct{ from, to uint64 }

// input is a command, an order or an answer.
type input struct {
	size   int
	handle func()
}

// newOutlet returns a new connection of a process.
func newGatedConn(p *process, apart bool) *gatedConn {
	if !p.w.o.Faults.TightLimits {
		return nil
	}
	o := &gatedConn{p: p, unordered: apart}
	p.conns.all = append(p.conns.all, o)
	return o
}

// outletOf returns a client's connection to a process.
func (c *client) connTo(p *process) *gatedConn {
	o := &p.conns.clients[c.index%clientConns]
	if *o == nil {
		*o = newGatedConn(p, false)
	}
	return *o
}

// read has the process take an input, once it reads the connection.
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

// resume reads what waits, until the connection is crowded.
func (o *gatedConn) resume() {
	for p := o.p; len(o.unread) > 0 && !p.dead && (o.held.Empty() || !tightLimits.Exceeded(&o.held, p.conns.held(), p.log)); {
		next := o.unread[0]
		o.unread = o.unread[1:]
		o.reads++
		next.handle()
	}
}

// send lets output leave a process by a connection, once the log is safe up to a position.
func (o *gatedConn) send(p *process, size int, wrote logRange, out output) {
	if o == nil || out.after <= p.written && (o.unordered || o.held.Empty()) {
		p.gate(out.after, out.leave)
		return
	}
	size = max(size, 1) // that a client waits has no text
	o.held.Add(make([]byte, size), out.after)
	o.frames = append(o.frames, heldFrame{out, size, wrote, o.reads})
}

// release lets the output go that need not wait any more, and has the connections read again.
func (all *gatedConns) release(safe uint64) {
	for _, o := range all.all {
		for left := len(o.held.Release(safe)); left > 0; {
			f := o.frames[0]
			if o.frames, left = o.frames[1:], left-f.size; f.after > safe {
				o.p.w.fail("output leaves node %d that depends on %d, and the log is safe up to %d", o.p.number, f.after, safe)
			}
			f.leave()
		}
		if len(o.unread) > 0 {
			o.p.after(0, o.resume)
		}
	}
}

// held returns how many bytes of output wait.
func (all *gatedConns) held() (bytes int64) {
	for _, o := range all.all {
		bytes += int64(o.held.Len())
	}
	return bytes
}

// waits tells whether a connection has output that waits, or input.
func (all *gatedConns) waits() bool {
	return slices.ContainsFunc(all.all, func(o *gatedConn) bool { return len(o.frames)+len(o.unread) > 0 })
}

// full tells whether a peer is too slow to get more commands. Sockets hold nothing here.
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

// checkLimits checks that held output and unsafe records exceed their limits only by what has come of each connection since that was last read: so by
// the calls that it had under way then. Records count that the reading of a command on one key, or of an order, has made.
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
				w.fail("node %d has read a connection with %d bytes of held output", p.number, own)
			}
		}
		if held >= tightLimits.TotalOutput || unsafe >= tightLimits.Uncommitted {
			w.fail("node %d has read connections with %d bytes of held output, and %d of unsafe records", p.number, held, unsafe)
		}
	}
}
