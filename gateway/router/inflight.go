package router

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/replies"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// begin reserves a position for the reply to a command that runs elsewhere, and returns its ticket. If CLIENT REPLY is
// suppressing replies, it pauses the connection until the command completes.
func (rt *Router) begin(info *command.Info) (ticket uint64) {
	if rt.replies.Len() == 0 {
		rt.topo, rt.keys = rt.env.Topology.Load(), rt.loop.keySets.get()
		rt.loop.waiting++
		rt.burst, rt.sagaBytes = rt.burst+1, 0
	}
	ticket = rt.replies.Push(info)
	if rt.replies.Suppressing() {
		rt.replies.PauseUntilDrained()
	}
	return ticket
}

// complete handles the reply to an in-flight command.
func (rt *Router) complete(ticket uint64, out []byte) {
	pending := rt.replies.Find(ticket)
	if pending == nil || rt.poster.Closed() {
		return
	}
	rt.markReturned(pending)
	rt.client.RecordReply(pending, out)
	if pending.FlushInvalidations != nil {
		pending.FlushInvalidations()
	}
	pending.Timing, pending.FlushInvalidations = nil, nil
	rt.replies.Complete(ticket, out)
	if rt.replies.Len() == 0 {
		rt.loop.waiting--
		rt.loop.keySets.put(rt.keys)
		rt.topo, rt.keys, rt.sagas, rt.keyspaceReads, rt.anyKey, rt.retries = nil, keySet{}, 0, 0, false, nil
	}
	switch {
	case !rt.replies.ClaimEmit():
	case rt.loop.peers != nil:
		rt.loop.peers.EmitLater((*emitter)(rt))
	default:
		(*emitter)(rt).Emit()
	}
}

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
	if resumed := e.replies.Emit(); resumed {
		e.client.Resumed()
	}
	e.conn.Flush()
	e.client.Flushed()
}

// CanPipeline reports whether a command may start while others are in flight. Commands on the same key must execute in
// order. Single-key commands always do, because they travel to the same node on the same connection. A saga may be
// restarted, so it must not share a key with the commands before or after it, unless it can be chained after them (see
// canChain).
func (rt *Router) CanPipeline(info *command.Info, args [][]byte, db int, client engine.Client) bool {
	if rt.replies.Mode != replies.On || rt.replies.Full() || rt.retries.pending() || rt.fencing > 0 ||
		rt.topo != rt.env.Topology.Load() {
		return false
	}
	if rt.anyKey {
		call := saga.Call{Cmd: info, Args: args, DB: db, Out: &rt.conn.W, Client: client}
		return rt.env.ScriptKeys(&call) > 0 && rt.canChain(&call)
	}
	// DBSIZE must see all earlier commands and no later ones.
	if rt.keyspaceReads > 0 || info.Route == command.RouteBroadcast {
		return rt.keyspaceReads == rt.replies.Len() && rt.isKeyspaceRead(info, args)
	}
	switch info = rt.env.SingleKeyCommand(info, len(args)); info.Route {
	case command.RouteSingle:
		return !info.IsLong(args) && (rt.sagas == 0 || !rt.keys.mayContain(args[info.KeyPos]))
	case command.RouteSaga:
		if info.Flags&command.Blocking != 0 || rt.loop.tooManyCalls(info) ||
			rt.env.IsDynamic(&saga.Call{Cmd: info, Args: args}) {
			return false
		}
		keys := rt.loop.KeysOf(info, args)
		for _, k := range keys {
			if rt.keys.mayContain(args[k.Pos]) {
				return rt.canChain(&saga.Call{Cmd: info, Args: args, DB: db, Out: &rt.conn.W, Client: client})
			}
		}
		return len(keys) > 0
	}
	return false
}

// postToShard copies a request, posts it to a shard on this node, and pauses the connection until the reply arrives.
func (rt *Router) postToShard(h *shard.Handle, req *engine.Request) {
	rt.node.Stats.PostedCommands.Add(1)
	owned := *req
	owned.Args, owned.MaxElements = argbuf.Clone(req.Args), 0
	ticket := rt.begin(rt.client.CurrentCommand())
	owned.Epoch = rt.topo.Assignments[h.Index].Epoch // the shard may move away and back before the request runs
	rt.replies.PauseUntilDrained()                   // on a single node, a client's commands run sequentially
	rt.postOwned(h, &owned, ticket)
}

// postOwned posts a request that already owns its memory and has a ticket. If the shard has moved, the command is
// retried.
func (rt *Router) postOwned(h *shard.Handle, owned *engine.Request, ticket uint64) {
	owned.Out = &reply.Writer{Proto: rt.conn.W.Proto}
	owned.Refused = false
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
