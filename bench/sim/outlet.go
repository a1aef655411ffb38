package sim

import (
	"slices"

	"github.com/troupedb/troupe/shard/changelog"
)

// In tight worlds output waits in the product's queue of each connection, and the product's rule (changelog.Limits) stops the reading of that: of
// clients, several of which share a connection as in a pipeline, and of streams that other nodes have opened. The node that has opened a stream always
// reads it, and forwards no commands while much is unsent. Links to partners have no part in this.

const (
	// pooled is how many connections all clients have to a process.
	pooled = 2
	// softStream is how many bytes may wait to be sent on a stream, or to be read there, until no more commands are forwarded.
	softStream = 128
)

// tight are limits that a few replies reach.
var tight = changelog.Limits{Output: 24, TotalOutput: 32, Uncommitted: 64}

// outlets are the connections of a process in a tight world.
type outlets struct {
	all     []*outlet
	clients [pooled]*outlet
}

// outlet is a connection that a process reads. nil is one without limits, as in other worlds.
type outlet struct {
	p      *process
	apart  bool // frames that need not wait overtake those that do
	held   changelog.OutputQueue
	frames []heldFrame // that held has
	unread []input
	reads  int // how many inputs were read
}

// heldFrame is a reply or an answer that waits.
type heldFrame struct {
	output
	size  int
	wrote written
	reads int // of its outlet when it came
}

// written are the records that the log has got by an input.
type written struct{ from, to uint64 }

// input is a command, an order or an answer.
type input struct {
	size int
	take func()
}

// newOutlet returns a new connection of a process.
func newOutlet(p *process, apart bool) *outlet {
	if !p.w.o.Faults.Tight {
		return nil
	}
	o := &outlet{p: p, apart: apart}
	p.outlets.all = append(p.outlets.all, o)
	return o
}

// outletOf returns a client's connection to a process.
func (c *client) connTo(p *process) *outlet {
	o := &p.outlets.clients[c.index%pooled]
	if *o == nil {
		*o = newOutlet(p, false)
	}
	return *o
}

// read has the process take an input, once it reads the connection.
func (o *outlet) read(size int, take func()) {
	if o == nil {
		take()
		return
	}
	o.unread = append(o.unread, input{size, take})
	if o.resume(); len(o.unread) == 0 {
		return
	}
	s := &o.p.w.Stats
	if o.apart {
		s.PeersStopped++
	} else {
		s.ClientsStopped++
	}
	switch {
	case o.held.Len() >= tight.Output:
		s.ForOutput++
	case o.p.outlets.held() >= tight.TotalOutput:
		s.ForHeld++
	default:
		s.ForUncommitted++
	}
}

// resume reads what waits, until the connection is crowded.
func (o *outlet) resume() {
	for p := o.p; len(o.unread) > 0 && !p.dead && (o.held.Empty() || !tight.Exceeded(&o.held, p.outlets.held(), p.log)); {
		next := o.unread[0]
		o.unread = o.unread[1:]
		o.reads++
		next.take()
	}
}

// send lets output leave a process by a connection, once the log is safe up to a position.
func (o *outlet) send(p *process, size int, wrote written, out output) {
	if o == nil || out.after <= p.written && (o.apart || o.held.Empty()) {
		p.gate(out.after, out.leave)
		return
	}
	size = max(size, 1) // that a client waits has no text
	o.held.Add(make([]byte, size), out.after)
	o.frames = append(o.frames, heldFrame{out, size, wrote, o.reads})
}

// release lets the output go that need not wait any more, and has the connections read again.
func (all *outlets) release(safe uint64) {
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
func (all *outlets) held() (bytes int64) {
	for _, o := range all.all {
		bytes += int64(o.held.Len())
	}
	return bytes
}

// waits tells whether a connection has output that waits, or input.
func (all *outlets) waits() bool {
	return slices.ContainsFunc(all.all, func(o *outlet) bool { return len(o.frames)+len(o.unread) > 0 })
}

// full tells whether a peer is too slow to get more commands. Sockets hold nothing here.
func (s *peerConn) full() bool {
	if s.served == nil {
		return false
	}
	unsent := s.gated
	for _, in := range s.served.unread {
		unsent += in.size
	}
	return unsent > softStream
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
		for _, o := range p.outlets.all {
			own := 0
			for _, f := range o.frames {
				if f.reads < o.reads {
					own, unsafe = own+f.size, unsafe+f.wrote.to-min(f.wrote.to, max(f.wrote.from, p.log.Committed()))
				}
			}
			if held += int64(own); own >= tight.Output {
				w.fail("node %d has read a connection with %d bytes of held output", p.number, own)
			}
		}
		if held >= tight.TotalOutput || unsafe >= tight.Uncommitted {
			w.fail("node %d has read connections with %d bytes of held output, and %d of unsafe records", p.number, held, unsafe)
		}
	}
}
