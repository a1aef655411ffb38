package router

import (
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/batch"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

const (
	// maxCoordinated is the number of calls that an event loop coordinates before clients that already have commands
	// in flight must wait. The limit keeps the state of all calls within the CPU cache.
	maxCoordinated = 128
	// maxCoordinatedPlans is the corresponding limit for calls that have a plan (see saga.Env.HasPlan). It can be
	// higher because most such calls wait in batches and only a few are active at once. The higher limit admits whole
	// pipelines, so the replies to each pipeline are sent in a single write.
	maxCoordinatedPlans = 1024
)

// tooManyCalls reports whether the event loop is coordinating so many calls that a client with commands in flight must
// wait before starting this one.
func (l *Loop) tooManyCalls(info *command.Info) bool {
	return l.coordinating >= maxCoordinated && (l.coordinating >= maxCoordinatedPlans || !l.env.HasPlan(info))
}

// wakeupTimer ensures that an event loop runs another iteration within batch.MaxDelayMillis, even if it is
// otherwise idle.
type wakeupTimer struct {
	driver coordinator.Driver // any driver of the loop, even that of a closed connection
	armed  bool
}

func (t *wakeupTimer) arm() {
	if d := t.driver; !t.armed {
		t.armed = true
		time.AfterFunc(batch.MaxDelayMillis*time.Millisecond, func() {
			d.Post(func() { t.armed = false })
		})
	}
}

// putInFlight gives a described call from the client's input a ticket, and starts or holds it as p says.
func (rt *Router) putInFlight(call *saga.Call, r *callRoute, p callPath) {
	ticket := rt.begin(call.Cmd, r.topo)
	rt.mayWithdraw = rt.mayWithdraw || r.blocks
	if rt.isKeyspaceRead(call.Cmd, call.Args) {
		rt.keyspaceReads++
	}
	if p == pathDelegated && !rt.delegate(call, &r.access, r.verdict, ticket) {
		r.triedDelegation = true
		p = choosePath(&r.callFacts)
	}
	switch p {
	case pathDBSize:
		rt.loop.coordinating++
		rt.queueDBSize(call, ticket)
	case pathLoop:
		rt.startOnLoop(call, r, ticket)
	case pathHeld:
		rt.wave.addUnordered(r.access)
		rt.hold(heldCommand{ticket: ticket, call: call.Clone()})
	}
}

// startHeldCall is startHeld for a call.
func (rt *Router) startHeldCall(c *heldCommand) bool {
	call := c.call
	call.Now = rt.loop.Now()
	if rt.loop.fenced {
		rt.fail(c.ticket, admission.ErrFenced)
		return true
	}
	r := callRoute{callFacts: callFacts{
		position: positionHeld, canChain: rt.canChain(call), awaitsRecoveryPoint: rt.loop.awaitsRecoveryPoint(call.Cmd),
		triedDelegation: c.refused,
	}}
	p := rt.routeCall(call, &r)
	if p == pathDelegated && !rt.delegate(call, &r.access, r.verdict, c.ticket) {
		r.triedDelegation, r.described = true, false // The wave must admit it again, as a saga.
		p = rt.routeCall(call, &r)
	}
	switch p {
	case pathInline:
		rt.conn.AwaitCommit()
		rt.complete(c.ticket, call.Out.Buf)
	case pathChained:
		rt.chain(call, c.ticket)
	case pathLoop:
		rt.startOnLoop(call, &r, c.ticket)
	case pathActor:
		rt.withdrawBlocking()
	}
	return p != pathHeld
}

// startOnLoop starts a described call on pathLoop.
func (rt *Router) startOnLoop(call *saga.Call, r *callRoute, ticket uint64) {
	rt.wave.add(&r.access, r.verdict)
	rt.loop.coordinating++
	rt.coordinate(call, ticket)
}

// coordinate parks the call, adds it to a batch, or starts it as a separate saga.
func (rt *Router) coordinate(call *saga.Call, ticket uint64) {
	l := rt.loop
	pending := rt.replies.Find(ticket)
	pending.FlushInvalidations = l.batchInvalidations(call)
	rt.markRunning(pending)
	if l.shouldPark(call) {
		owned := call.Clone()
		rt.park(owned, func() { (*driver)(rt).Done(ticket, owned.Out.Buf) }, func() { rt.drive(owned, ticket) })
	} else {
		rt.drive(call, ticket)
	}
}

// addToBatch adds a call that cannot run inline to a batch, and reports whether it could.
func (l *Loop) addToBatch(d coordinator.Driver, ticket uint64, call *saga.Call) bool {
	if l.batcher == nil {
		l.batcher = l.node.Sagas.NewBatcher()
	}
	// A call that merely keeps meeting locks on this node would only wait longer in a batch. A script joins one
	// anyway, because it may span nodes, and only batches find hot keys.
	if l.shouldPark(call) && !l.env.IsDynamic(call) || !l.batcher.Add(d, ticket, call) {
		return false
	}
	l.wakeup.driver = d
	l.countCoordinated(call)
	return true
}

// drive makes the event loop coordinate an in-flight call, in a batch if possible.
func (rt *Router) drive(call *saga.Call, ticket uint64) {
	if rt.loop.addToBatch((*driver)(rt), ticket, call) {
		return
	}
	if rt.post == nil {
		rt.post = rt.poster.PostAlways
	}
	rt.loop.countCoordinated(call)
	rt.node.Sagas.Drive((*driver)(rt), ticket, call, rt.post)
}

// submit starts a saga as Sagas.Submit does. An actor coordinates it if d is nil or the call could occupy the loop.
func (l *Loop) submit(d coordinator.Driver, call *saga.Call, done func()) {
	if l.peers == nil || !l.env.LoopSafe(call) {
		d = nil
	}
	l.countCoordinated(call)
	l.node.Sagas.Submit(d, call, done)
}

// canChain reports whether the call can run after all other commands of the wave, in the same batch. It then needs no
// verdict, because a batch of that kind runs its calls in order. See batch.Batcher.CanAddOrdered.
func (rt *Router) canChain(call *saga.Call) bool {
	l := rt.loop
	return rt.wave.size == 1+rt.wave.chained && l.batcher != nil && l.batcher.CanAddOrdered((*driver)(rt), call)
}

// chain starts a call for which canChain has returned true.
func (rt *Router) chain(call *saga.Call, ticket uint64) {
	rt.loop.countCoordinated(call)
	rt.wave.chained++
	rt.wave.addUnordered(rt.accessOfCall(rt.topo, call))
	rt.markRunning(rt.replies.Find(ticket))
	rt.loop.coordinating++
	rt.loop.batcher.AddOrdered((*driver)(rt), ticket, call)
}

// driver connects the sagas that a client's event loop coordinates to the other nodes and to the client.
type driver Router

// SendRequest implements coordinator.Driver.
func (d *driver) SendRequest(to topology.MemberNumber, req *engine.SagaRequest) bool {
	return d.loop.peers.SendSagaRequest(to, req)
}

// SendMessage implements coordinator.Driver.
func (d *driver) SendMessage(to topology.MemberNumber, m *txn.Message) bool {
	return d.loop.peers.SendTxnMessage(to, m)
}

// Post implements coordinator.Driver.
func (d *driver) Post(f func()) { d.conn.PostLoop(f) }

// Done implements coordinator.Driver.
func (d *driver) Done(ticket uint64, out []byte) {
	d.loop.coordinating--
	d.conn.AwaitCommit()
	if rt := (*Router)(d); rt.admitSagaReply(len(out)) {
		rt.complete(ticket, out)
	}
}

// IsLoop implements coordinator.Driver.
func (d *driver) IsLoop(loop any) bool { l, ok := loop.(*peer.Loop); return ok && l == d.loop.peers }
