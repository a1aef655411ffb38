package session

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// inflight tracks the commands of a session that run elsewhere: on the primary of their key, on a busy local shard, or
// as sagas that the session's event loop coordinates. Each command has a ticket, which identifies its position in the
// session's Replies.
type inflight struct {
	s *Session
	// topo is used to route all in-flight commands, so that commands on the same key take the same path and stay in
	// order.
	topo          *topology.Topology
	keys          keySet // keys of all commands started since the session last had none in flight
	sagas         int    // how many of those commands were sagas
	keyspaceReads int    // how many of those commands were DBSIZE or SCAN
	// anyKey is true if an in-flight command may access any key. Until it completes, only scripts that join the same
	// batch may start.
	anyKey bool

	sent int // commands sent to their shards, excluding those in retries
	// burst numbers each set of requests that are in flight together. See wire.Burst.
	burst uint64
	// sagaBytes is the total size of the saga replies since the session last had no command in flight.
	sagaBytes int

	retries *retryQueue
	post    func(func()) // poster.postAlways, cached for passing to sagas
}

// begin reserves a position for the reply to a command that runs elsewhere, and returns its ticket. If CLIENT REPLY is
// suppressing replies, it pauses the connection until the command completes.
func (f *inflight) begin(info *command.Info) (ticket uint64) {
	r := &f.s.Replies
	if r.len() == 0 {
		f.topo, f.keys = f.s.Server.Env.Topology.Load(), r.pools.keys.get()
		f.s.w.waiting++
		f.burst, f.sagaBytes = f.burst+1, 0
	}
	ticket = r.push(info)
	if r.muted || r.Mode != ReplyOn {
		r.pauseUntilDrained()
	}
	return ticket
}

// complete handles the reply to an in-flight command. It runs on the session's event loop.
func (f *inflight) complete(ticket uint64, out []byte) {
	s, r := f.s, &f.s.Replies
	pending := r.find(ticket)
	if pending == nil || s.poster.closed.Load() {
		return
	}
	f.markReturned(pending)
	s.finishTiming(pending.timing)
	if pending.flushInvalidations != nil {
		pending.flushInvalidations()
	}
	pending.timing, pending.flushInvalidations = nil, nil
	if len(out) > 0 && out[0] == '-' {
		s.w.stats.CountErrors(pending.info, out, 1)
	} else if isExec(pending.info) {
		if n := s.tx.countFailed(out); n > 0 {
			s.w.stats.CountErrors(nil, out, n)
		}
	}
	r.complete(ticket, out)
	if r.len() == 0 {
		s.w.waiting--
		r.pools.putKeySet(f.keys)
		f.topo, f.keys, f.sagas, f.keyspaceReads, f.anyKey, f.retries = nil, keySet{}, 0, 0, false, nil
	}
	if !r.emitting && (len(r.ready) > 0 || r.len() == 0) {
		r.emitting = true
		if s.w.loop != nil {
			s.w.loop.EmitLater(f)
		} else {
			f.Emit()
		}
	}
}

func (f *inflight) fail(ticket uint64, reason reply.Error) {
	w := reply.Writer{Proto: f.s.Conn.W.Proto}
	w.Error(reason)
	f.complete(ticket, w.Buf)
}

// Emit implements peer.Emitter. It sends the replies that are ready, and resumes the connection if it was paused for
// the last of them.
func (f *inflight) Emit() {
	s, r := f.s, &f.s.Replies
	r.emitting = false
	if s.poster.closed.Load() {
		return
	}
	s.Conn.BorrowBuffer()
	r.write(r.ready)
	r.emitted()
	if r.len() == 0 && r.paused {
		r.paused = false
		s.Conn.Resume()
		r.applyReplyMode()
		s.endIteration()
	}
	s.Conn.Flush()
	s.enforceLimits()
}

// canPipeline reports whether a command may start while others are in flight. Commands on the same key must execute in
// order. Single-key commands always do, because they travel to the same node on the same connection. A saga may be
// restarted, so it must not share a key with the commands before or after it.
func (f *inflight) canPipeline(args [][]byte) bool {
	s, r := f.s, &f.s.Replies
	info, err := s.Server.Table.Resolve(args)
	if err != "" || s.Debugger != nil ||
		s.tx.queue != nil || r.Mode != ReplyOn || f.retries.pending() ||
		r.len() >= maxInFlight || r.earlyBytes+len(r.immediate.Buf) >= maxEarlyBytes ||
		f.topo != s.Server.Env.Topology.Load() {
		return false
	}
	if f.anyKey {
		call := saga.Call{Cmd: info, Args: args, DB: s.DB, Out: &s.Conn.W, Client: s.engineClient()}
		return s.Server.Env.ScriptKeys(&call) > 0 && f.canChain(&call) &&
			(info.Flags&command.BySHA == 0 || s.Server.HasScript(args[1]))
	}
	// DBSIZE must see all earlier commands and no later ones.
	if f.keyspaceReads > 0 || info.Route == command.RouteBroadcast {
		return f.keyspaceReads == r.len() && f.isKeyspaceRead(info, args)
	}
	switch info = s.Server.Env.SingleKeyCommand(info, len(args)); info.Route {
	case command.RouteSingle:
		return f.sagas == 0 || !f.keys.mayContain(args[info.KeyPos])
	case command.RouteSaga:
		if info.Flags&command.Blocking != 0 || s.w.tooManyCalls(info) ||
			s.Server.Env.IsDynamic(&saga.Call{Cmd: info, Args: args}) {
			return false
		}
		keys := s.w.keysOf(info, args)
		for _, k := range keys {
			if f.keys.mayContain(args[k.Pos]) {
				return f.canChain(&saga.Call{Cmd: info, Args: args, DB: s.DB, Out: &s.Conn.W, Client: s.engineClient()})
			}
		}
		return len(keys) > 0
	}
	return false
}

// postToShard copies a request, posts it to a shard on this node, and pauses the connection until the reply arrives.
func (f *inflight) postToShard(h *shard.Handle, req *engine.Request) {
	f.s.Server.Stats.PostedCommands.Add(1)
	owned := *req
	owned.Args, owned.MaxElements = argbuf.Clone(req.Args), 0
	ticket := f.begin(f.s.last)
	owned.Epoch = f.topo.Assignments[h.Index].Epoch // the shard may move away and back before the request runs
	f.s.Replies.pauseUntilDrained()                 // on a single node, a client's commands run sequentially
	f.postOwned(h, &owned, ticket)
}

// postOwned posts a request that already owns its memory and has a ticket. If the shard has moved, the command is
// retried.
func (f *inflight) postOwned(h *shard.Handle, owned *engine.Request, ticket uint64) {
	owned.Out = &reply.Writer{Proto: f.s.Conn.W.Proto}
	owned.Refused = false
	done := func() {
		f.s.poster.postIfOpen(func() {
			if owned.Refused {
				f.retry(ticket, keyCommand{owned.Cmd, owned.DB, owned.Slot, owned.Args, owned.Client})
			} else {
				f.complete(ticket, owned.Out.Buf)
			}
		})
	}
	handoffs := &f.s.Server.handoffs
	before := handoffs.started.Load()
	owned.Done = func() {
		// As in router.deferReplyForHandoffs.
		if owned.Cmd.Flags&command.Write != 0 && !owned.Refused && handoffs.started.Load() != before {
			handoffs.after(done)
		} else {
			done()
		}
	}
	h.SendRequest(owned)
}
