package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/wire"
)

// simRuntime is the coordinator.Runtime of a simulated process.
type simRuntime struct{ p *process }

// Do implements coordinator.Runtime.
func (rt simRuntime) Do(t *engine.Task) {
	if rt.p.dead {
		t.Result = engine.Waiting
		return
	}
	s := rt.p.shard(t.Shard)
	if !s.idle() {
		clone := t.CloneForSend()
		t.Result = engine.Waiting
		s.enqueue(func() { s.runTask(clone) })
		return
	}
	s.runTask(t)
}

// Send implements coordinator.Runtime.
func (rt simRuntime) Send(index int, m shard.Message) {
	rt.p.after(rt.p.w.delay(), func() {
		s := rt.p.shard(index)
		s.enqueue(func() {
			if !s.engine.Closed() {
				shard.Apply(s.engine, m)
			}
		})
	})
}

// Prefetch implements coordinator.Runtime.
func (rt simRuntime) Prefetch(_ engine.SagaID, work []engine.Work) int { return len(work) }

func (rt simRuntime) Spawn(s coordinator.Saga) {
	send := func(message any) {
		rt.p.after(0, func() {
			if !s.Ended() {
				rt.p.runCoordinator(func() { s.Handle(message) })
			}
		})
	}
	rt.p.after(rt.p.w.delay(), func() { rt.p.runCoordinator(func() { s.Start(send) }) })
}

// Log implements coordinator.Runtime.
func (rt simRuntime) Log() *changelog.Log { return rt.p.log }

// Now implements coordinator.Runtime.
func (rt simRuntime) Now() int64 { return rt.p.clock() }

// OnPanic implements coordinator.Runtime.
func (rt simRuntime) OnPanic(id engine.SagaID, p any) {
	if p != any(injectedPanic{}) {
		panic(p)
	}
	rt.p.w.Stats.Panics++
	rt.p.w.trace("node %d: the coordinator of saga %d panics", rt.p.number, id)
}

// OnBegin implements coordinator.Runtime.
func (rt simRuntime) OnBegin(id engine.SagaID, call *saga.Call, tickets []uint64) {
	w, o := rt.p.w, rt.p.submitted[call]
	switch len(tickets) {
	case 0:
		delete(rt.p.submitted, call)
	case 1:
		o = rt.p.tickets[tickets[0]]
		if batch := o.batch; batch != nil { // The batch failed or excluded this call.
			i := slices.Index(batch.members, o)
			o.excluded = i < len(batch.calls.Ends) && batch.calls.Ends[i] == saga.RunSeparately
		}
		o.batch = nil
		if o.point != nil {
			w.retractEffect(o) // Discard whatever the call read on the event loop before it became a saga.
		}
	default:
		w.Stats.Batches++
		o = &op{proc: rt.p, batching: batching{calls: call.Batch}}
		for _, t := range tickets {
			m := rt.p.tickets[t]
			m.batch = o
			o.members, o.began = append(o.members, m), max(o.began, m.began)
		}
	}
	o.attempt = 0
	w.calls[id] = o
	w.trace("node %d: saga %d begins for %v", rt.p.number, id, o)
}

// injectedPanic is the panic value that crashes a coordinator in the middle of its work.
type injectedPanic struct{}

// runCoordinator runs f, which drives a coordinator, with crash points enabled.
func (p *process) runCoordinator(f func()) {
	prev := p.inCoordinator
	p.inCoordinator = true
	defer func() {
		p.inCoordinator = prev
		if c := recover(); c != nil && c != any(injectedPanic{}) {
			panic(c)
		} // An injected panic that reaches here only loses the message that was being sent.
	}()
	f()
}

// crashPoint marks a place where a coordinator or its node may be made to crash.
func (p *process) crashPoint() {
	w := p.w
	if !p.inCoordinator || p.dead {
		return
	}
	w.crashPoints++
	switch {
	case w.crashPoints == w.opts.CrashAt && w.opts.CrashNode:
		w.after(0, func() { p.node.crashIfCurrent(p) })
		if w.opts.CrashAll {
			w.after(0, func() {
				for _, n := range w.nodes[1:] {
					n.crash(w.opts.DownFor + w.delay())
				}
			})
		}
		p.dead = true // The process produces no further output.
		panic(injectedPanic{})
	case w.crashPoints == w.opts.CrashAt || w.chance(w.opts.Faults.Panic):
		panic(injectedPanic{})
	}
}

// peerLinks implements coordinator.Peers, which connects a process to the other nodes. It also implements
// coordinator.Driver, standing in for the event loop that drives the clients' sagas.
type peerLinks struct{ p *process }

// SendRequest implements coordinator.Peers and coordinator.Driver. The request is sent in its wire format, and an
// immediate response returns on the same connection.
func (l peerLinks) SendRequest(to topology.MemberNumber, req *engine.SagaRequest) bool {
	p := l.p
	conn := p.connTo(to)
	if conn == nil || p.dead {
		return false
	}
	p.w.countRequest(req)
	b := wire.AppendSagaRequest(nil, req)
	l.post(conn, len(b), func() { l.handleRequest(conn, b) })
	p.crashPoint()
	return true
}

// post sends a frame on an outbound connection once the process's log is committed. The receiver calls handle when it
// reads the frame.
func (l peerLinks) post(conn *peerConn, size int, handle func()) {
	p := l.p
	conn.gated += size
	p.gate(p.last(), func() {
		conn.gated -= size
		p.w.net.send(p.number, conn.to.number, func() { conn.to.run(func() { conn.remoteEnd.read(size, handle) }) })
	})
}

// handleRequest decodes and executes a request at the receiving end of a connection.
func (l peerLinks) handleRequest(conn *peerConn, b []byte) {
	p := l.p
	parsed, err := wire.ParseSagaRequest(slices.Clone(b), p.env.Table)
	if err != nil {
		p.w.fail("cannot decode request: %v", err)
		return
	}
	to, from := conn.to, conn.to.last()
	if !to.serving() {
		p.w.Stats.Fenced++
		return
	}
	parsed.Now = to.clock()
	if resp := to.sagas.HandleRequest(parsed); resp != nil {
		b := wire.AppendSagaResponse(nil, resp)
		conn.remoteEnd.send(to, len(b), logRange{from, to.last()}, output{to.last(), func() {
			p.w.net.send(to.number, p.number, func() { p.run(func() { p.handleResponse(b) }) })
		}})
	}
	poison(parsed)
}

// poison overwrites a request that has been handled. This exposes code that retains the request's memory, which
// production would reuse.
func poison(req *engine.SagaRequest) {
	for i := range req.Work {
		w := &req.Work[i]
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
	clear(req.Work)
	clear(req.Participants)
}

// SendResponse implements coordinator.Peers.
func (l peerLinks) SendResponse(to topology.MemberNumber, resp *engine.SagaResponse) bool {
	conn := l.p.connTo(to)
	if conn == nil {
		return false
	}
	b := wire.AppendSagaResponse(nil, resp)
	l.post(conn, len(b), func() { conn.to.handleResponse(b) })
	return true
}

// handleResponse decodes a response and passes it to its coordinator.
func (p *process) handleResponse(b []byte) {
	parsed, err := wire.ParseSagaResponse(slices.Clone(b), p.w.opts.Setup.shards)
	if err != nil {
		p.w.fail("cannot decode response: %v", err)
		return
	}
	p.runCoordinator(func() { p.sagas.HandleResponseOn(p, parsed) })
}

// RemoveWaiter implements coordinator.Peers.
func (l peerLinks) RemoveWaiter(to topology.MemberNumber, index, db int, key []byte, id engine.SagaID) bool {
	return l.sendToShard(to, index, shard.RemoveSagaWaiter{DB: db, Key: key, Saga: id})
}

// Unwatch implements coordinator.Peers.
func (l peerLinks) Unwatch(to topology.MemberNumber, index, db int, key []byte) bool {
	return l.sendToShard(to, index, shard.Unwatch{DB: db, Key: key})
}

func (l peerLinks) sendToShard(to topology.MemberNumber, index int, m shard.Message) bool {
	conn := l.p.connTo(to)
	if conn == nil {
		return false
	}
	l.p.w.net.sendOnce(l.p.number, to, func() {
		conn.to.run(func() { simRuntime{conn.to}.Send(index, m) })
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

// IsLoop implements coordinator.Driver.
func (l peerLinks) IsLoop(loop any) bool { return loop == any(l.p) }
