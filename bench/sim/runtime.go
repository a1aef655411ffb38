package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/wire"
)

// base is what a process's coordinator.Coordinators stand on.
type simRuntime struct{ p *process }

// Do implements coordinator.Base.
func (b simRuntime) Do(t *engine.Task) {
	if b.p.dead {
		t.Result = engine.Waiting
		return
	}
	s := b.p.shard(t.Shard)
	if !s.idle() {
		own := t.CloneForSend()
		t.Result = engine.Waiting
		s.enqueue(func() { s.runTask(own) })
		return
	}
	s.runTask(t)
}

// Run implements coordinator.Base.
func (b simRuntime) RunOnShard(shard int, f func(*engine.Engine)) {
	b.p.after(b.p.w.delay(), func() {
		s := b.p.shard(shard)
		s.enqueue(func() {
			if !s.engine.Closed() {
				f(s.engine)
			}
		})
	})
}

// Spawn implements coordinator.Base.
func (b simRuntime) Prefetch(_ engine.SagaID, work []engine.Work) int { return len(work) }

func (b simRuntime) Spawn(s coordinator.Saga) {
	tell := func(message any) {
		b.p.after(0, func() {
			if !s.Ended() {
				b.p.runCoordinator(func() { s.Handle(message) })
			}
		})
	}
	b.p.after(b.p.w.delay(), func() { b.p.runCoordinator(func() { s.Start(tell) }) })
}

// Log implements coordinator.Base.
func (b simRuntime) Log() *changelog.Log { return b.p.log }

// Now implements coordinator.Base.
func (b simRuntime) Now() int64 { return b.p.clock() }

// Panicked implements coordinator.Base.
func (b simRuntime) OnPanic(id engine.SagaID, p any) {
	if p != any(injectedPanic{}) {
		panic(p)
	}
	b.p.w.Stats.Panics++
	b.p.w.trace("node %d: the coordinator of saga %d panics", b.p.number, id)
}

// Began implements coordinator.Base.
func (b simRuntime) OnBegin(id engine.SagaID, call *saga.Call, tickets []uint64) {
	w, o := b.p.w, b.p.submitted[call]
	switch len(tickets) {
	case 0:
		delete(b.p.submitted, call)
	case 1:
		o = b.p.tickets[tickets[0]]
		if g := o.batch; g != nil { // which has failed, or left this call out
			i := slices.Index(g.members, o)
			o.excluded = i < len(g.calls.Ends) && g.calls.Ends[i] == saga.RunSeparately
		}
		o.batch = nil
		if o.point != nil {
			w.retractEffect(o) // what it has read when it left its event loop counts for nothing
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
type injectedPanic struct{}

// turn runs a turn of a coordinator, which may crash in it.
func (p *process) runCoordinator(f func()) {
	was := p.inCoordinator
	p.inCoordinator = true
	defer func() {
		p.inCoordinator = was
		if c := recover(); c != nil && c != any(injectedPanic{}) {
			panic(c)
		} // else it was not a coordinator that has crashed, and what it has sent is lost
	}()
	f()
}

// arrow is a place where a coordinator may crash, or its node.
func (p *process) crashPoint() {
	w := p.w
	if !p.inCoordinator || p.dead {
		return
	}
	w.crashPoints++
	switch {
	case w.crashPoints == w.o.CrashAt && w.o.CrashNode:
		w.after(0, func() { p.node.crashOf(p) })
		if w.o.CrashAll {
			w.after(0, func() {
				for _, n := range w.nodes[1:] {
					n.crash(w.o.DownFor + w.delay())
				}
			})
		}
		p.dead = true // nothing else comes out of it
		panic(injectedPanic{})
	case w.crashPoints == w.o.CrashAt || w.chance(w.o.Faults.Panic):
		panic(injectedPanic{})
	}
}

// links are the other nodes as a process reaches them, and the event loop that drives the
// sagas of its clients.
type peerLinks struct{ p *process }

// Order implements coordinator.Peers and coordinator.Driver: the order travels as bytes, and
// what is known at once comes back.
func (l peerLinks) SendRequest(to topology.MemberNumber, o *engine.SagaRequest) bool {
	p := l.p
	s := p.connTo(to)
	if s == nil || p.dead {
		return false
	}
	p.w.countRequest(o)
	b := wire.AppendSagaRequest(nil, o)
	l.post(s, len(b), func() { l.handleRequest(s, b) })
	p.crashPoint()
	return true
}

// post sends a frame on a stream that this process has opened, once its log is safe. take runs at the other end, when that reads it.
func (l peerLinks) post(s *peerConn, size int, handle func()) {
	p := l.p
	s.gated += size
	p.gate(p.last(), func() {
		s.gated -= size
		p.w.net.send(p.number, s.to.number, func() { s.to.run(func() { s.remoteEnd.read(size, handle) }) })
	})
}

// arrived takes an order at the other end of a stream.
func (l peerLinks) handleRequest(s *peerConn, b []byte) {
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
		s.remoteEnd.send(to, len(b), logRange{from, to.last()}, output{to.last(), func() {
			p.w.net.send(to.number, p.number, func() { p.run(func() { p.handleResponse(b) }) })
		}})
	}
	scribble(parsed)
}

// spoil makes an order what its memory may be from now on.
func scribble(o *engine.SagaRequest) {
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
func (l peerLinks) SendResponse(to topology.MemberNumber, a *engine.SagaResponse) bool {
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
	p.runCoordinator(func() { p.sagas.HandleResponseOn(p, parsed) })
}

// RemoveWaiter implements coordinator.Peers.
func (l peerLinks) RemoveWaiter(to topology.MemberNumber, shard, db int, key []byte, id engine.SagaID) bool {
	return l.sendKeyOp(to, shard, db, key, func(e *engine.Engine, k *keyspace.Key) { e.RemoveSagaWaiter(k, id) })
}

// Unwatch implements coordinator.Peers.
func (l peerLinks) Unwatch(to topology.MemberNumber, shard, db int, key []byte) bool {
	return l.sendKeyOp(to, shard, db, key, (*engine.Engine).Unwatch)
}

func (l peerLinks) sendKeyOp(to topology.MemberNumber, shard, db int, key []byte, f func(*engine.Engine, *keyspace.Key)) bool {
	s := l.p.connTo(to)
	if s == nil {
		return false
	}
	l.p.w.net.sendOnce(l.p.number, to, func() {
		s.to.run(func() {
			simRuntime{s.to}.RunOnShard(shard, func(e *engine.Engine) {
				var k keyspace.Key
				e.KS.Key(&k, db, key)
				f(e, &k)
			})
		})
	})
	return true
}

// Suspected implements coordinator.Peers.
func (l peerLinks) Suspected(to topology.MemberNumber) bool { return l.p.suspected[to] }

// Reachable implements coordinator.Peers.
func (l peerLinks) Reachable(to topology.MemberNumber) bool { return l.p.connTo(to) != nil }

// Post implements coordinator.Driver.
func (l peerLinks) Post(f func()) { l.p.after(l.p.w.delay(), func() { l.p.runCoordinator(f) }) }

// Done implements coordinator.Driver.
func (l peerLinks) Done(ticket uint64, out []byte) {
	o := l.p.tickets[ticket]
	delete(l.p.tickets, ticket)
	l.p.replied(o, string(out))
	if o.batch == nil || o == o.batch.members[len(o.batch.members)-1] {
		l.p.crashPoint()
	}
}

// On implements coordinator.Driver.
func (l peerLinks) IsLoop(loop any) bool { return loop == any(l.p) }
