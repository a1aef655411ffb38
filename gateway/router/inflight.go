package router

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/router/replies"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// begin reserves a position for the reply to a command that does not complete inline, and returns its ticket. topo must
// come from Router.topology. If CLIENT REPLY is suppressing replies, begin pauses the connection until the command
// completes.
func (rt *Router) begin(info *command.Info, topo *topology.Topology) (ticket uint64) {
	if rt.replies.Len() == 0 {
		rt.newWave(topo)
		rt.wave.closed = !rt.client.HasMoreInput()
		rt.loop.waiting++
		rt.sagaBytes = 0
	}
	ticket = rt.replies.Push(info)
	if rt.replies.Suppressing() {
		rt.replies.PauseUntilDrained()
	}
	return ticket
}

// newWave begins an empty wave that is routed with topo. No command may be running.
func (rt *Router) newWave(topo *topology.Topology) {
	rt.endWave()
	rt.topo, rt.waveNumber, rt.window = topo, rt.waveNumber+1, min(2*rt.window, maxWindow)
	rt.wave.strict = rt.client.StrictOrder()
	rt.wave.forwarded, rt.wave.exclusive = rt.loop.keySets.get(), rt.loop.keySets.get()
}

func (rt *Router) endWave() {
	rt.loop.keySets.put(rt.wave.exclusive)
	rt.loop.keySets.put(rt.wave.forwarded)
	rt.wave = wave{}
}

// drained must be called when the client's last pending reply has been removed.
func (rt *Router) drained() {
	rt.loop.waiting--
	rt.endWait()
	rt.endWave()
	rt.topo, rt.held, rt.keyspaceReads, rt.mayWithdraw = nil, nil, 0, false
}

// complete handles the reply to an in-flight command.
func (rt *Router) complete(ticket uint64, out []byte) {
	pending := rt.replies.Find(ticket)
	if pending == nil || rt.poster.Closed() {
		return
	}
	rt.markStopped(pending)
	if pending.Ordered {
		rt.oldestResendable = max(rt.oldestResendable, ticket)
	}
	if ticket == rt.wait.lastTicket {
		rt.endWait()
	}
	rt.client.RecordReply(pending, out)
	if pending.FlushInvalidations != nil {
		pending.FlushInvalidations()
	}
	pending.Timing, pending.FlushInvalidations = nil, nil
	rt.replies.Complete(ticket, out)
	if rt.replies.Len() == 0 {
		rt.drained()
	} else if rt.held != nil {
		rt.held.resetBackoff()
		rt.scheduleWave()
	}
	switch {
	case !rt.replies.ClaimEmit():
	case rt.loop.peers != nil:
		rt.loop.peers.EmitLater((*emitter)(rt))
	default:
		(*emitter)(rt).Emit()
	}
}

// newWriter returns a writer for the reply to an in-flight command.
func (rt *Router) newWriter() *reply.Writer { return &reply.Writer{Proto: rt.conn.W.Proto} }

func (rt *Router) fail(ticket uint64, reason reply.Error) {
	w := reply.Writer{Proto: rt.conn.W.Proto}
	w.Error(reason)
	rt.complete(ticket, w.Buf)
}

// emitter sends the replies that have arrived, once for all that arrive in one iteration.
type emitter Router

// Emit implements peer.Emitter.
func (e *emitter) Emit() {
	if e.poster.Closed() {
		return
	}
	if resumed := e.replies.Emit(); resumed && !e.poster.Closed() {
		e.client.Resumed()
	}
	e.conn.Flush()
	e.client.Flushed()
}

// AcceptsMore reports whether the in-flight commands allow any further command to start.
func (rt *Router) AcceptsMore() bool {
	return !rt.wave.closed && rt.wave.size < rt.window && rt.replies.Mode == replies.On && !rt.replies.Full() &&
		rt.topo == rt.env.Topology.Load()
}

// MayWithdraw reports whether the router may withdraw commands, because one that is in flight may block or is a
// PUBLISH. See Client.Block and Client.ResumeWithdrawn.
func (rt *Router) MayWithdraw() bool { return rt.mayWithdraw }

// CanPipeline reports whether the router accepts a command while others are in flight. Otherwise the client must wait
// until they have completed. AcceptsMore must be true. The rules are in order.go.
func (rt *Router) CanPipeline(info *command.Info, args [][]byte, db int, client engine.Client) bool {
	// DBSIZE must see all earlier commands and no later ones.
	if rt.keyspaceReads > 0 || info.Route == command.RouteBroadcast {
		return rt.keyspaceReads == rt.replies.Len() && rt.isKeyspaceRead(info, args) && !rt.wave.strict
	}
	switch info = rt.env.SingleKeyCommand(info, len(args)); info.Route {
	case command.RouteSingle:
		// A command that has to wait is held, so that later ones can start. Behind a barrier none of them could.
		barriers := rt.wave.barriers
		return !info.IsLong(args) && (barriers == noPath ||
			barriers != unordered && barriers == pathTo(rt.topo, slot.In(rt.topo.Slots, args[info.KeyPos])))
	case command.RouteSaga:
		return rt.CanPipelineCall(&saga.Call{Cmd: info, Args: args, DB: db, Out: &rt.conn.W, Client: client})
	case command.RouteLocal:
		return info.Flags&command.Enqueues != 0 && !rt.wave.strict
	}
	return false
}

// CanPipelineCall is CanPipeline for a call, such as a transaction.
func (rt *Router) CanPipelineCall(call *saga.Call) bool {
	if rt.keyspaceReads > 0 || rt.loop.peers == nil || !rt.env.LoopSafe(call) {
		return false
	}
	if rt.canChain(call) {
		return true
	}
	a := rt.accessOfCall(rt.topo, call)
	return rt.wave.admit(&a) != mustWait && (a.path != unordered || !rt.loop.tooManyCalls(call.Cmd))
}

// postToShard copies a request, posts it to a shard on this node, and pauses the connection until the reply arrives.
func (rt *Router) postToShard(h *shard.Handle, req *engine.Request) {
	rt.node.Stats.PostedCommands.Add(1)
	owned := *req
	owned.Args = argbuf.Clone(req.Args)
	ticket := rt.begin(rt.client.CurrentCommand(), rt.topology())
	owned.Epoch = rt.topo.Assignments[h.Index].Epoch // the shard may move away and back before the request runs
	rt.replies.PauseUntilDrained()                   // on a single node, a client's commands run sequentially
	rt.postOwned(h, &owned, ticket)
}

// postOwned posts a request that already owns its memory and has a ticket. If the shard has moved, the command is
// retried. The leases are not checked again before the request runs (write-path.md, invariant 6).
func (rt *Router) postOwned(h *shard.Handle, owned *engine.Request, ticket uint64) {
	owned.Out, owned.Refused = rt.newWriter(), false
	rt.markRunning(rt.replies.Find(ticket))
	rt.wave.addUnordered(rt.accessOf(owned.Cmd, owned.Args, owned.Slot))
	done := func() {
		rt.poster.PostIfOpen(func() {
			if owned.Refused {
				rt.retry(ticket, keyCommand{owned.Cmd, owned.DB, owned.Slot, owned.Args, owned.Client})
			} else {
				rt.complete(ticket, owned.Out.Buf)
			}
		})
	}
	handoffs := &rt.node.Handoffs
	before := handoffs.started.Load()
	owned.Done = func() {
		// As in deferReplyForHandoffs.
		if owned.Cmd.Flags&command.Write != 0 && !owned.Refused && handoffs.started.Load() != before {
			handoffs.after(done)
		} else {
			done()
		}
	}
	h.SendRequest(owned)
}
