package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/changelog"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/wire"
)

// base is what a process's coordinator.Coordinators stand on.
type base struct{ p *process }

// Do implements coordinator.Base.
func (b base) Do(t *engine.Task) {
	if b.p.dead {
		t.Result = engine.Waiting
		return
	}
	s := b.p.shard(t.Shard)
	if !s.idle() {
		own := t.CloneForSend()
		t.Result = engine.Waiting
		s.take(func() { s.carryOut(own) })
		return
	}
	s.carryOut(t)
}

// Run implements coordinator.Base.
func (b base) RunOnShard(shard int, f func(*engine.Engine)) {
	b.p.after(b.p.w.delay(), func() {
		s := b.p.shard(shard)
		s.take(func() {
			if !s.engine.Closed() {
				f(s.engine)
			}
		})
	})
}

// Spawn implements coordinator.Base.
func (b base) Prefetch(_ engine.SagaID, work []engine.Work) int { return len(work) }

func (b base) Spawn(s coordinator.Saga) {
	tell := func(message any) {
		b.p.after(0, func() {
			if !s.Ended() {
				b.p.turn(func() { s.Handle(message) })
			}
		})
	}
	b.p.after(b.p.w.delay(), func() { b.p.turn(func() { s.Start(tell) }) })
}

// Log implements coordinator.Base.
func (b base) Log() *changelog.Log { return b.p.log }

// Now implements coordinator.Base.
func (b base) Now() int64 { return b.p.clock() }

// Panicked implements coordinator.Base.
func (b base) OnPanic(id engine.SagaID, p any) {
	if p != any(crash{}) {
		panic(p)
	}
	b.p.w.Stats.Panics++
	b.p.w.trace("node %d: the coordinator of saga %d panics", b.p.number, id)
}

// Began implements coordinator.Base.
func (b base) OnBegin(id engine.SagaID, call *saga.Call, tickets []uint64) {
	w, o := b.p.w, b.p.submitted[call]
	switch len(tickets) {
	case 0:
		delete(b.p.submitted, call)
	case 1:
		o = b.p.tickets[tickets[0]]
		if g := o.batch; g != nil { // which has failed, or left this call out
			i := slices.Index(g.members, o)
			o.apart = i < len(g.calls.Ends) && g.calls.Ends[i] == saga.RunSeparately
		}
		o.batch = nil
		if o.moment != nil {
			w.unhappened(o) // what it has read when it left its event loop counts for nothing
		}
	default:
		w.Stats.Batches++
		o = &op{at: b.p, batching: batching{calls: call.Batch}}
		for _, t := range tickets {
			m := b.p.tickets[t]
			m.batch = o
			o.members, o.began = append(o.members, m), max(o.began, m.began)
		}
	}
	o.attempt = 0
	w.calls[id] = o
	w.trace("node %d: saga %d is %v", b.p.number, id, o)
}

// crash is what ends a coordinator in the middle of its work.
type crash struct{}

// turn runs a turn of a coordinator, which may crash in it.
func (p *process) turn(f func()) {
	was := p.inTurn
	p.inTurn = true
	defer func() {
		p.inTurn = was
		if c := recover(); c != nil && c != any(crash{}) {
			panic(c)
		} // else it was not a coordinator that has crashed, and what it has sent is lost
	}()
	f()
}

// arrow is a place where a coordinator may crash, or its node.
func (p *process) arrow() {
	w := p.w
	if !p.inTurn || p.dead {
		return
	}
	w.arrows++
	switch {
	case w.arrows == w.o.CrashAt && w.o.CrashNode:
		w.after(0, func() { p.node.crashOf(p) })
		if w.o.CrashAll {
			w.after(0, func() {
				for _, n := range w.nodes[1:] {
					n.crash(w.o.DownFor + w.delay())
				}
			})
		}
		p.dead = true // nothing else comes out of it
		panic(crash{})
	case w.arrows == w.o.CrashAt || w.chance(w.o.Faults.Panic):
		panic(crash{})
	}
}

// links are the other nodes as a process reaches them, and the event loop that drives the
// sagas of its clients.
type links struct{ p *process }

// Order implements coordinator.Peers and coordinator.Driver: the order travels as bytes, and
// what is known at once comes back.
func (l links) SendRequest(to directory.MemberNumber, o *engine.SagaRequest) bool {
	p := l.p
	s := p.connTo(to)
	if s == nil || p.dead {
		return false
	}
	p.w.sent(o)
	b := wire.AppendSagaRequest(nil, o)
	l.post(s, len(b), func() { l.arrived(s, b) })
	p.arrow()
	return true
}

// post sends a frame on a stream that this process has opened, once its log is safe. take runs at the other end, when that reads it.
func (l links) post(s *peerConn, size int, take func()) {
	p := l.p
	s.gated += size
	p.gate(p.last(), func() {
		s.gated -= size
		p.w.net.send(p.number, s.to.number, func() { s.to.run(func() { s.served.read(size, take) }) })
	})
}

// arrived takes an order at the other end of a stream.
func (l links) arrived(s *peerConn, b []byte) {
	p := l.p
	parsed, err := wire.ParseSagaRequest(slices.Clone(b), p.env.Table)
	if err != nil {
		p.w.fail("an order does not come through: %v", err)
		return
	}
	to, from := s.to, s.to.last()
	if !to.serving() {
		p.w.Stats.Fenced++
		return
	}
	parsed.Now = to.clock()
	if a := to.sagas.HandleRequest(parsed); a != nil {
		b := wire.AppendSagaResponse(nil, a)
		s.served.send(to, len(b), written{from, to.last()}, output{to.last(), func() {
			p.w.net.send(to.number, p.number, func() { p.run(func() { p.handleResponse(b) }) })
		}})
	}
	spoil(parsed)
}

// spoil makes an order what its memory may be from now on.
func spoil(o *engine.SagaRequest) {
	for i := range o.Work {
		w := &o.Work[i]
		for _, s := range w.Steps {
			for _, arg := range s.Args {
				for j := range arg {
					arg[j] = '!'
				}
			}
		}
		clear(w.Steps)
		clear(w.Locks)
	}
	clear(o.Work)
	clear(o.Participants)
}

// Answer implements coordinator.Peers.
func (l links) SendResponse(to directory.MemberNumber, a *engine.SagaResponse) bool {
	s := l.p.connTo(to)
	if s == nil {
		return false
	}
	b := wire.AppendSagaResponse(nil, a)
	l.post(s, len(b), func() { s.to.handleResponse(b) })
	return true
}

// takeAnswer takes an answer that has come to a process as bytes.
func (p *process) handleResponse(b []byte) {
	parsed, err := wire.ParseSagaResponse(slices.Clone(b), p.w.o.Setup.shards)
	if err != nil {
		p.w.fail("an answer does not come through: %v", err)
		return
	}
	p.turn(func() { p.sagas.HandleResponseOn(p, parsed) })
}

// RemoveWaiter implements coordinator.Peers.
func (l links) RemoveWaiter(to directory.MemberNumber, shard, db int, key []byte, id engine.SagaID) bool {
	return l.at(to, shard, db, key, func(e *engine.Engine, k *keyspace.Key) { e.RemoveSagaWaiter(k, id) })
}

// Unwatch implements coordinator.Peers.
func (l links) Unwatch(to directory.MemberNumber, shard, db int, key []byte) bool {
	return l.at(to, shard, db, key, (*engine.Engine).Unwatch)
}

func (l links) at(to directory.MemberNumber, shard, db int, key []byte, f func(*engine.Engine, *keyspace.Key)) bool {
	s := l.p.connTo(to)
	if s == nil {
		return false
	}
	l.p.w.net.once(l.p.number, to, func() {
		s.to.run(func() {
			base{s.to}.RunOnShard(shard, func(e *engine.Engine) {
				var k keyspace.Key
				e.KS.Key(&k, db, key)
				f(e, &k)
			})
		})
	})
	return true
}

// Suspected implements coordinator.Peers.
func (l links) Suspected(to directory.MemberNumber) bool { return l.p.suspected[to] }

// Reachable implements coordinator.Peers.
func (l links) Reachable(to directory.MemberNumber) bool { return l.p.connTo(to) != nil }

// Post implements coordinator.Driver.
func (l links) Post(f func()) { l.p.after(l.p.w.delay(), func() { l.p.turn(f) }) }

// Done implements coordinator.Driver.
func (l links) Done(ticket uint64, out []byte) {
	o := l.p.tickets[ticket]
	delete(l.p.tickets, ticket)
	l.p.replied(o, string(out))
	if o.batch == nil || o == o.batch.members[len(o.batch.members)-1] {
		l.p.arrow()
	}
}

// On implements coordinator.Driver.
func (l links) IsLoop(loop any) bool { return loop == any(l.p) }
