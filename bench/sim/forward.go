package sim

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/wire"
)

func slotOf(key []byte) uint16 { return slot.Of(key) }

// forwarded is a single-key command on its way to its shard. It models command forwarding in packages session and peer.
type forwarded struct {
	p          *process
	op         *op
	cmd        *command.Info
	deadline   int64
	retryDelay int64
	ended      bool
}

// routeTimeout is the time limit for routing a command, and maxRetryDelay is the longest delay between retries. Both
// are in milliseconds and match package session.
const (
	routeTimeout  = 5000
	maxRetryDelay = 50
)

// forward sends a single-key command to its shard.
func (p *process) forward(o *op, info *command.Info) {
	f := &forwarded{p: p, op: o, cmd: info, deadline: p.w.now + routeTimeout, retryDelay: 1}
	f.send()
}

func (f *forwarded) end(text string) {
	if f.ended || f.p.dead {
		return
	}
	f.ended = true
	f.op.noEffect, f.op.unknown = isNoEffectReply(text), isUnknownReply(text)
	if f.op.noEffect && f.cmd.CannotWrite() {
		f.op.noEffect, f.op.unknown = false, true // A read may have run despite the error; see package session.
	}
	f.op.reply(text, false)
}

func (f *forwarded) fail(reason reply.Error) { f.end("-" + string(reason) + "\r\n") }

// connectionLost fails the command because the connection that carried it has broken.
func (f *forwarded) connectionLost() {
	if f.cmd.CannotWrite() {
		f.fail(errNodeDown)
	} else {
		f.fail(errUnknownOutcome)
	}
}

// retry resends the command after a backoff, or fails it if its deadline has passed.
func (f *forwarded) retry() {
	if f.p.w.now > f.deadline {
		f.fail(errNodeBusy)
		return
	}
	f.p.after(f.retryDelay, f.send)
	f.retryDelay = min(2*f.retryDelay, maxRetryDelay)
}

func (f *forwarded) send() {
	if f.ended {
		return
	}
	p := f.p
	args := toArgs(f.op.args)
	keySlot := slot.Of(args[f.cmd.KeyPos])
	index := p.env.Slots.Shard(keySlot)
	topo := p.env.Topology.Load()
	assigned := topo.Assignments[index]
	if assigned.Primary == p.number {
		if !p.serving() {
			w := p.w
			w.Stats.Fenced++
			f.fail(errFenced)
			return
		}
		r := &engine.Request{Cmd: f.cmd, Slot: keySlot, Key: f.cmd.KeyPos, Args: args, Now: p.clock()}
		p.after(p.w.delay(), func() { f.run(p.shard(index), r, f.op.client.connTo(p), f.end) })
		return
	}
	if p.down(assigned.Primary) {
		f.fail(errNodeDown)
		return
	}
	conn := p.connTo(assigned.Primary)
	if conn == nil || conn.full() {
		if conn != nil {
			p.w.Stats.Withheld++
		}
		f.retry()
		return
	}
	b := wire.AppendRequest(nil,
		&wire.Request{Cmd: f.cmd, Proto: reply.RESP2, Epoch: assigned.Epoch, Slot: keySlot, Args: args})
	conn.inFlight[f] = true
	conn.order = append(conn.order, f)
	handle := func() {
		var r wire.Request
		if err := wire.ParseRequest(slices.Clone(b), p.env.Table, &r); err != nil {
			p.w.fail("cannot decode forwarded command: %v", err)
			return
		}
		req := r.ToEngine(nil, conn.to.clock())
		f.run(conn.to.shard(index), &req, conn.remoteEnd, func(text string) {
			f.transmit(conn.to, p, func() {
				if conn.inFlight[f] {
					delete(conn.inFlight, f)
					f.end(text)
				}
			})
		})
	}
	f.transmit(p, conn.to, func() { conn.remoteEnd.read(len(b), handle) })
}

// transmit carries a request or its reply to another process. Losing the message counts as a broken connection.
func (f *forwarded) transmit(from, to *process, deliver func()) {
	w := f.p.w
	if w.chance(w.opts.Faults.Drop) {
		w.after(w.between(1, 1500), func() { f.p.run(f.connectionLost) })
		return
	}
	w.after(w.delay(), func() { f.arrive(from, to, deliver) })
	if w.net.isCut(from.number, to.number) { // Both ends eventually notice that the connection is broken.
		w.net.detectBreak(f.p.number, to.number)
		w.net.detectBreak(f.p.number, from.number)
	}
}

// arrive delivers a message once the link is up, unless the command has failed by then.
func (f *forwarded) arrive(from, to *process, deliver func()) {
	w := f.p.w
	switch {
	case !w.net.isCut(from.number, to.number):
		to.run(deliver)
	case !f.ended:
		w.after(w.between(20, 200), func() { f.arrive(from, to, deliver) })
	}
}

// run executes the request on its shard and replies on the connection that carried it. If the shard refuses the
// request, for example because it has moved, the command is routed again.
func (f *forwarded) run(s *simShard, r *engine.Request, conn *gatedConn, end func(text string)) {
	w, o := s.p.w, f.op
	out := &reply.Writer{Proto: reply.RESP2}
	r.Out = out
	refused := func() {
		w.Stats.Refused++
		f.runAtOrigin(s.p, f.retry)
	}
	var wrote logRange
	respond := func(entry *historyEntry) {
		entry.dependsOn(s.p, out.WaitForPosition)
		conn.send(s.p, len(out.Buf), wrote, output{out.WaitForPosition, func() { end(string(out.Buf)) }})
	}
	r.Done = func() {
		if r.Refused {
			refused()
			return
		}
		entry := w.recordEffect(o)
		entry.definite = true
		s.backdate(o)
		respond(entry)
	}
	s.enqueue(func() {
		if s.p != f.p && !s.p.serving() {
			w.Stats.Fenced++
			refused()
			return
		}
		w.running = w.recordEffect(o)
		w.running.definite = true
		from := s.p.last()
		queued := s.engine.Handle(r)
		w.running, wrote = nil, logRange{from, s.p.last()}
		if queued || r.Refused {
			w.retractEffect(o)
		}
		switch {
		case queued:
		case r.Refused:
			refused()
		default:
			s.backdate(o)
			respond(o.point)
		}
	})
}

// runAtOrigin runs do on the client's node. If the shard's process, from, is a different one, do travels there as a
// message.
func (f *forwarded) runAtOrigin(from *process, do func()) {
	if from == f.p {
		f.p.after(0, do)
		return
	}
	f.transmit(from, f.p, do)
}
