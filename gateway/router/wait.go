package router

import (
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/wire"
)

// This file is the part that the client's node plays in a wait on another node; owner_wait.go is the other part.

// delegatedWait describes a client's delegated calls that may block. They share one waiter, because each is a barrier,
// so that only one can be waiting.
type delegatedWait struct {
	waiter      engine.SagaID // 0 if there is no such call
	owner       topology.MemberNumber
	lastTicket  uint64 // of the last such call
	interrupted bool
	active      atomic.Bool // see MayBeWaiting
}

// Wait is a wait that a call's owner has handed over to the client's node.
type Wait struct {
	Blocked *saga.Blocked // Its waiter has yet to get its callbacks, and to be registered.
	Start   int64         // when the call blocked, in Unix milliseconds
	// Topology is no newer than the one under which the waiter was queued, unless Lost is set.
	Topology *topology.Topology
	// Lost means that the waiter may have lost its place in the queues, so the call must run again.
	Lost bool
}

// beginWait returns the waiter for a call that is about to be delegated and may block.
func (rt *Router) beginWait(owner topology.MemberNumber, ticket uint64) engine.SagaID {
	w := &rt.wait
	if w.waiter == 0 {
		w.waiter, w.lastTicket, w.interrupted = rt.env.NewID(rt.loop.Now()), 0, false
		w.active.Store(true)
		rt.node.Sagas.ExpectWaiter(w.waiter)
		rt.conn.OnHangup = rt.InterruptWait
	}
	w.owner, w.lastTicket = owner, max(w.lastTicket, ticket)
	return w.waiter
}

// endWait must be called once none of the client's calls can be waiting on another node.
func (rt *Router) endWait() {
	if w := &rt.wait; w.waiter != 0 {
		rt.node.Sagas.ForgetWaiter(w.waiter)
		w.waiter, rt.conn.OnHangup = 0, nil
		w.active.Store(false)
	}
}

// MayBeWaiting reports whether one of the client's calls may be blocked on another node, although the client has not
// been given its Wait yet. It may be called from any goroutine.
func (rt *Router) MayBeWaiting() bool { return rt.wait.active.Load() }

// InterruptWait makes the owner of such a call hand over its wait at once, unless it has served the call by then.
func (rt *Router) InterruptWait() {
	if w := &rt.wait; w.waiter != 0 && !w.interrupted {
		w.interrupted = true
		rt.loop.peers.InterruptWait(w.owner, w.waiter)
	}
}

// Blocked implements peer.BlockedHandler. The call is held until the owner has returned the commands behind it.
func (c *forwardedCommand) Blocked(ticket uint64, b *wire.Blocked) {
	rt := (*Router)(c)
	rt.poster.RunGuarded(func() {
		block := &saga.Blocked{
			Waiter: &engine.Waiter{Saga: b.Request.Waiter, FailsIfDeleted: b.FailsIfDeleted},
			Keys:   b.Keys, DB: b.Request.DB, Positions: b.Positions,
			Timeout: b.Timeout, RetryAfter: b.RetryAfter, TimedOut: b.TimedOut,
		}
		if rt.poster.Closed() {
			rt.node.Sagas.RemoveWaiter(block.Waiter, block.DB, block.Keys)
			return
		}
		rt.excludeWaitFromTiming(ticket)
		rt.loop.ExpireClock()
		held := rt.heldCall(ticket, &b.Request)
		held.wait = &Wait{block, held.call.Now - b.Waited, rt.topo, b.Epoch < rt.topo.Epoch}
		rt.held.resetBackoff()
		rt.holdReturned(held)
	})
}

// withdrawWait is withdrawBlocking for a call that has a Wait.
func (rt *Router) withdrawWait() {
	first := rt.held.list[0]
	timing, expected := rt.replies.Find(first.ticket).Timing, rt.wait.waiter
	first.wait.Lost = first.wait.Lost || expected == 0 // An offer may have been declined.
	rt.wait.waiter = 0                                 // The offers must be kept until the waiter is registered.
	rest := rt.withdraw()[1:]
	rt.wait.waiter = expected
	rt.client.ContinueWait(first.call, first.wait, timing, rest)
	rt.endWait()
}

// abandonWait ends any wait of a client that has disconnected.
func (rt *Router) abandonWait() {
	rt.endWait()
	if q := rt.held; q != nil && len(q.list) > 0 && q.list[0].wait != nil {
		b := q.list[0].wait.Blocked
		rt.node.Sagas.RemoveWaiter(b.Waiter, b.DB, b.Keys)
	}
}

// excludeWaitFromTiming keeps a call that may have waited for data, and the commands that were held behind it, out of
// the slow log and the latency statistics.
func (rt *Router) excludeWaitFromTiming(ticket uint64) {
	end := ticket + 1
	if rt.held != nil {
		end = rt.replies.NextTicket()
	}
	now := time.Now()
	for ; ticket < end; ticket++ {
		if t := rt.replies.Find(ticket).Timing; t != nil {
			t.Blocked = now.Sub(t.Start)
		}
	}
}

// AcceptOffer continues the handoff of a blocked call with keys on other nodes. If one node has all of them, the call
// is delegated, so that the offered key stays locked for only one round trip.
func (rt *Router) AcceptOffer(call *saga.Call, h *coordinator.Handoff) {
	topo := rt.env.Topology.Load()
	a := rt.accessOfCall(topo, call)
	r := requestFor(call, &a)
	r.Grant = call.Grant
	if a.path == unordered || rt.node.Lease.Fenced() || !rt.sendAlone(topo, r, &acceptedOffer{rt, call, h}) {
		h.Coordinate()
	}
}

// acceptedOffer is the peer.ReplyHandler of a call that AcceptOffer has delegated.
type acceptedOffer struct {
	rt      *Router
	call    *saga.Call
	handoff *coordinator.Handoff
}

// Replied implements peer.ReplyHandler.
func (o *acceptedOffer) Replied(_ uint64, out []byte) {
	o.call.Out.Raw(out)
	o.handoff.Finish()
}

// Refused implements peer.ReplyHandler.
func (o *acceptedOffer) Refused(uint64, []byte) {
	o.rt.node.Stats.ReturnedCalls.Add(1)
	o.handoff.Coordinate()
}

// Deferred implements peer.ReplyHandler.
func (o *acceptedOffer) Deferred(uint64, []byte) { o.Refused(0, nil) }

// Unknown implements peer.ReplyHandler. Unlike Router.whenFenced, it must end the handoff even if the client has gone.
func (o *acceptedOffer) Unknown(_ uint64, _ []byte, fence *peer.Fence) {
	if o.call.Cmd.CannotWrite() {
		o.call.Limits = engine.Probation
		o.handoff.Coordinate()
		return
	}
	fence.Await(func(fenced bool) {
		if fenced {
			o.call.Out.Error(errOutcomeUnknown)
		} else {
			o.rt.conn.Post(o.rt.conn.Close)
		}
		o.rt.conn.PostLoop(o.handoff.Finish)
	})
}
