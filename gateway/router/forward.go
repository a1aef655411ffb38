package router

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/router/replies"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/wire"
)

const (
	errNodeDown          reply.Error = "CLUSTERDOWN The primary for this key is down"
	errNodeDownPersisted reply.Error = "CLUSTERDOWN The primary for this key is down; the key is on its disk and " +
		"will be available when that node restarts"
	errNodeUnreachable reply.Error = "CLUSTERDOWN The primary for this key is unreachable or failover is taking " +
		"too long; the command had no effect"
	errOutcomeUnknown reply.Error = "UNKNOWN Lost the connection to the primary for this key; the command may or " +
		"may not have been executed"
)

// keyCommand is a single-key command.
type keyCommand struct {
	cmd  *command.Info
	db   int
	slot uint16
	args [][]byte
	// client identifies the sender. It is set only if the shard needs it.
	client engine.Client
}

// accessOf describes a single-key command that is routed with the wave's topology.
func (rt *Router) accessOf(cmd *command.Info, args [][]byte, keySlot uint16) access {
	return access{
		keys: args[cmd.KeyPos : cmd.KeyPos+1], effects: saga.EffectsOfKeyCommand(cmd),
		path: pathTo(rt.topo, keySlot), slot: keySlot,
	}
}

// forward sends a command to the primary of its shard, unless a local replica can serve it.
func (rt *Router) forward(primary topology.MemberNumber, c keyCommand) {
	if c.cmd.Flags&command.ReadOnly != 0 && rt.client.MayReadReplica() && rt.readFromReplica(c) {
		return
	}
	ticket := rt.begin(rt.client.CurrentCommand(), rt.topology())
	a := rt.accessOf(c.cmd, c.args, c.slot)
	v := rt.wave.admit(&a)
	if v == mustWait || a.path != path(primary) || rt.loop.awaitsRecoveryPoint(c.cmd) ||
		rt.topo.LacksCommand(primary, c.cmd.Number) || !rt.sendKeyCommand(&c, &a, v, ticket) {
		rt.holdKeyCommand(c, ticket)
	}
}

// holdKeyCommand copies a command from the client's input and holds it. Later commands on other keys may start.
func (rt *Router) holdKeyCommand(c keyCommand, ticket uint64) {
	rt.wave.addUnordered(rt.accessOf(c.cmd, c.args, c.slot))
	c.args = argbuf.Clone(c.args)
	rt.hold(heldCommand{ticket: ticket, keyCommand: c})
}

// sendKeyCommand is send for a single-key command.
func (rt *Router) sendKeyCommand(c *keyCommand, a *access, v verdict, ticket uint64) bool {
	r := &rt.loop.remote
	*r = wire.Request{Cmd: c.cmd, DB: c.db, Slot: c.slot, Args: c.args, Client: c.client}
	return rt.send(r, a, v, ticket)
}

// send completes a request, sends it along its path and adds it to the wave. It returns false if there is no connection
// to that node or the node is too slow.
func (rt *Router) send(r *wire.Request, a *access, v verdict, ticket uint64) (sent bool) {
	peers, to, pending := rt.loop.peers, topology.MemberNumber(a.path), rt.replies.Find(ticket)
	r.Proto, r.Epoch = rt.conn.W.Proto, rt.topo.Assignments[rt.topo.Shard(r.Slot)].Epoch
	if pending.Limits == engine.Probation {
		r.Limits = engine.Probation
	}
	alone, combined := rt.alone(), rt.combine(r, a, v, ticket)
	if !alone && !combined {
		r.Burst, r.Ordered = wire.Burst{Client: rt.client.ClientID(), Number: rt.waveNumber}, v == mayFollow
	}
	switch {
	case combined:
		sent = true
		rt.wave.combined++
	case a.call:
		sent = peers.Call(to, r, rt.conn, (*forwardedCommand)(rt), ticket)
	default:
		sent = peers.Forward(to, r, rt.conn, (*forwardedCommand)(rt), ticket)
	}
	readOnly := r.CannotWrite()
	r.Args, r.Queue = nil, nil // The arguments may belong to the connection's input buffer.
	if !sent {
		return false
	}
	pending.ReadOnly, pending.Ordered, pending.Slot = readOnly, r.Ordered, r.Slot
	if r.Ordered && !readOnly {
		rt.oldestResendable = max(rt.oldestResendable, ticket)
	}
	rt.markRunning(pending)
	if !alone {
		rt.wave.add(a, v)
	}
	return true
}

// alone reports whether the command that is being sent is the only one of its wave.
func (rt *Router) alone() bool { return rt.wave.closed && rt.replies.Len() == 1 }

// forwardedCommand receives the outcome of a single-key command or a call that was sent to another node.
type forwardedCommand Router

// Replied implements peer.ReplyHandler.
func (c *forwardedCommand) Replied(ticket uint64, out []byte) {
	rt := (*Router)(c)
	if pending := rt.replies.Find(ticket); pending != nil {
		pending.Answered = true
		if rt.wait.waiter != 0 && pending.Cmd.Flags&command.Blocking != 0 {
			rt.excludeWaitFromTiming(ticket)
		}
	}
	rt.poster.RunGuarded(func() { rt.complete(ticket, out) })
}

// Refused implements peer.ReplyHandler. A single-key command is sent again, and a call is coordinated by this node.
func (c *forwardedCommand) Refused(ticket uint64, request []byte) {
	rt := (*Router)(c)
	rt.whenReturned(ticket, request, rt.holdRefused)
}

func (rt *Router) holdRefused(c heldCommand) {
	if c.call == nil {
		rt.retry(c.ticket, c.keyCommand)
		return
	}
	c.refused = true
	rt.node.Stats.ReturnedCalls.Add(1)
	rt.held.resetBackoff()
	rt.holdReturned(c)
}

// Deferred implements peer.ReplyHandler.
func (c *forwardedCommand) Deferred(ticket uint64, request []byte) {
	rt := (*Router)(c)
	rt.whenReturned(ticket, request, func(c heldCommand) {
		// Time spent waiting for the client or for other commands does not count toward routeTimeout.
		rt.replies.Find(ticket).Deadline = time.Time{}
		rt.holdReturned(c)
	})
}

// whenReturned decodes a request that has not been executed and passes it to f, unless the client has gone.
func (rt *Router) whenReturned(ticket uint64, request []byte, f func(heldCommand)) {
	rt.poster.RunGuarded(func() {
		var r wire.Request
		switch owned := slices.Clone(request); {
		case rt.replies.Find(ticket) == nil || rt.poster.Closed():
		case wire.ParseRequest(owned, rt.env.Table, &r) == nil:
			f(heldCommand{ticket: ticket, keyCommand: keyCommand{r.Cmd, r.DB, r.Slot, r.Args, r.Client}})
		case wire.ParseCall(owned, rt.env.Table, &r) == nil:
			f(rt.heldCall(ticket, &r))
		default:
			rt.fail(ticket, errNodeUnreachable) // the peer did not echo the request intact
		}
	})
}

// Unknown implements peer.ReplyHandler. A read-only command cannot have changed anything, so it may be run again,
// unless it would then take effect after a command that depends on it.
func (c *forwardedCommand) Unknown(ticket uint64, request []byte, fence *peer.Fence) {
	rt := (*Router)(c)
	rt.endWait() // The owner may have queued the waiter, so a later call must not reuse its ID.
	switch pending := rt.replies.Find(ticket); {
	case pending == nil || !pending.ReadOnly:
		rt.wave.closed = true // No command may start before the fence, because the write could overtake it.
		rt.whenFenced(fence, func() { rt.fail(ticket, errOutcomeUnknown) })
	case len(request) == 0 || ticket < rt.oldestResendable || rt.overtaken(ticket):
		rt.poster.RunGuarded(func() { rt.fail(ticket, errNodeDown) })
	default:
		rt.whenReturned(ticket, request, func(c heldCommand) {
			// The request may have been executed (write-path.md, invariant 7).
			if invariants.Enabled && c.call == nil && !c.cmd.CannotWrite() {
				panic("router: a request that may write is resent: " + c.cmd.FullName)
			}
			if startProbation(pending, &c) {
				rt.holdRefused(c)
			} else {
				rt.fail(ticket, errNodeDown)
			}
		})
	}
}

// overtaken reports whether a later command on the same slot has been answered. A node executes the commands on a slot
// in order, but the reply to one that had to wait for its shard can follow the replies to later ones.
func (rt *Router) overtaken(ticket uint64) bool {
	slot := rt.replies.Find(ticket).Slot
	for later := ticket + 1; later < rt.replies.NextTicket(); later++ {
		if p := rt.replies.Find(later); p.Answered && p.Slot == slot {
			return true
		}
	}
	return false
}

// whenFenced calls reportUnknown once a write whose connection has broken can no longer take effect. If that cannot be
// ensured, it closes the client's connection instead.
func (rt *Router) whenFenced(fence *peer.Fence, reportUnknown func()) {
	fence.Await(func(fenced bool) {
		rt.poster.PostIfOpen(func() {
			if fenced {
				reportUnknown()
			} else {
				rt.conn.Close()
			}
		})
	})
}

// startProbation reports whether a read may be resent after the connection to its node broke, and restricts the read if
// so. The read itself may have crashed the node, and must not do the same to the promoted replica. It is therefore
// resent only once, under the limits of engine.Probation. A script is never resent, because those limits do not bound
// its cost.
func startProbation(p *replies.Pending, c *heldCommand) bool {
	if p.Limits == engine.Probation || c.call != nil && runsScript(c.call) {
		return false
	}
	p.Limits = engine.Probation
	if c.call != nil {
		c.call.Limits = engine.Probation
	}
	return true
}

// runsScript reports whether a call is or queues a script. The NoScript flag identifies scripts here, because they
// cannot call each other.
func runsScript(call *saga.Call) bool {
	isScript := func(q saga.Queued) bool { return q.Cmd.Flags&command.NoScript != 0 }
	return isScript(saga.Queued{Cmd: call.Cmd}) || slices.ContainsFunc(call.Queue, isScript)
}

// startHeldKeyCommand is startHeld for a single-key command.
func (rt *Router) startHeldKeyCommand(c *keyCommand, ticket uint64) bool {
	c.slot = slot.In(rt.topo.Slots, c.args[c.cmd.KeyPos]) // The key patterns may have changed.
	a := rt.accessOf(c.cmd, c.args, c.slot)
	v := rt.wave.admit(&a)
	if v == mustWait || a.path != unordered && rt.loop.awaitsRecoveryPoint(c.cmd) {
		return false
	}
	reason, started := rt.route(c, &a, v, ticket)
	switch {
	case started:
	case reason != "":
		rt.fail(ticket, reason)
	case rt.node.Lease.Lost():
		rt.fail(ticket, admission.ErrFenced)
	case rt.held.timedOut || retriedTooLong(rt.replies.Find(ticket)):
		rt.held.timedOut = true
		rt.fail(ticket, errNodeUnreachable)
	default:
		return false
	}
	return true
}

// route passes a held command to its shard. If it cannot, reason is the error for the client, or "" if the command can
// be retried.
func (rt *Router) route(c *keyCommand, a *access, v verdict, ticket uint64) (reason reply.Error, started bool) {
	l := rt.loop
	index := rt.topo.Shard(c.slot)
	assigned, h := &rt.topo.Assignments[index], rt.env.Shards.Get(index)
	now, remote := l.Now(), assigned.Primary != rt.topo.Self
	switch {
	case remote && rt.node.isDown(rt.topo, assigned.Primary):
		if rt.topo.CanFailOver(assigned.Primary) { // a replica will be promoted
			return "", false
		}
		if m := rt.topo.Member(assigned.Primary); m != nil && m.DiskID != 0 {
			return errNodeDownPersisted, false
		}
		return errNodeDown, false
	case rt.topo.LacksCommand(assigned.Primary, c.cmd.Number):
		return saga.ErrUnsupported, false
	case rt.env.ScriptTracker.Busy() && c.cmd.Flags&command.AllowBusy == 0:
		return rt.env.ScriptTracker.BusyWith().BusyError(), false
	case remote && rt.node.Peers.UnreachableMillis(assigned.Primary) >= routeTimeout.Milliseconds():
		// The node is up, but partitioned from this one.
		return errNodeUnreachable, false
	case remote:
		return "", rt.sendKeyCommand(c, a, v, ticket)
	case l.fenced:
		return admission.ErrFenced, false
	case h.RemotePrimary() != 0: // the shard has not arrived here yet
		return "", false
	}
	// The position that ConfirmRead returns can be ignored, because the reply waits for the whole log. runHeldInline
	// calls AwaitCommit for an inline command, and Conn.Post does so for a posted one.
	rt.env.Log.ConfirmRead()
	req := engine.Request{
		Cmd: c.cmd, DB: c.db, Slot: c.slot, Key: c.cmd.KeyPos, Args: c.args, Now: now, Epoch: assigned.Epoch,
		Client: c.client, Limits: rt.replies.Find(ticket).Limits,
	}
	if !rt.runHeldInline(h, req, ticket) {
		owned := req
		rt.postOwned(h, &owned, ticket)
	}
	return "", true
}

// runHeldInline runs a held command on a shard of this node, and reports whether it could do so without waiting.
func (rt *Router) runHeldInline(h *shard.Handle, req engine.Request, ticket uint64) bool {
	if !h.TryLockWait() {
		return false
	}
	req.Out, req.MaxElements, req.Scratch = rt.newWriter(), rt.env.Chunks.MaxInline, &rt.loop.scratch
	handoffsBefore := rt.node.Handoffs.started.Load()
	rt.loop.assertNotFenced()
	ok := h.Execute(&req)
	h.Unlock()
	rt.conn.AwaitCommit()
	switch {
	case !ok:
		rt.fail(ticket, reply.ErrInternal)
	case req.Refused || req.Waits:
		return false
	case req.Cmd.Flags&command.Write != 0 && rt.node.Handoffs.started.Load() != handoffsBefore:
		rt.completeAfterHandoffs(ticket, req.Out.Buf)
	default:
		rt.complete(ticket, req.Out.Buf)
	}
	return true
}

// isDown reports whether a member of topo is down or suspected. It also returns true for a node that has left the
// cluster, whose shards have moved.
func (n *Shared) isDown(topo *topology.Topology, number topology.MemberNumber) bool {
	m := topo.Member(number)
	return m == nil || m.State == topology.Down || n.Peers.Suspected(number)
}
