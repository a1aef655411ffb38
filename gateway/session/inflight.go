package session

import (
	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/words"
)

// inflight are the commands of a session that run elsewhere: on the node that has their key, at a busy shard of
// this node, or as sagas that the session's event loop coordinates. Each has a ticket, which names its reply among
// the session's Replies.
type inflight struct {
	s *Session
	// dir routes all of them, so that commands on one key take the same way and stay in order.
	topo  *directory.Topology
	keys  keySet // of all commands since none was in flight
	sagas int    // how many of those were sagas
	looks int    // how many of those were about all keys: DBSIZE and SCAN
	// anywhere tells that they may use any key: only scripts that join the same group may begin before they have ended.
	anywhere bool

	sent int // how many were sent to their shards, without those in retries
	// burst numbers the sets of requests that are in flight together, see wire.Burst.
	burst uint64
	// sagaBytes is the size of the replies to sagas since no command was in flight.
	sagaBytes int

	retries *retries
	post    func(func()) // posts.always, as sagas are given it
}

// begin awaits the reply to a command that is sent elsewhere, and returns its ticket. If CLIENT REPLY suppresses
// replies, the connection waits for it.
func (f *inflight) begin(info *command.Info) (ticket uint64) {
	r := &f.s.Replies
	if r.len() == 0 {
		f.topo, f.keys = f.s.Server.Env.Topology.Load(), r.memory.keys.take()
		f.s.w.waiting++
		f.burst, f.sagaBytes = f.burst+1, 0
	}
	ticket = r.push(info)
	if r.muted || r.Mode != ReplyOn {
		r.hold()
	}
	return ticket
}

// finished takes the reply to a command, on the session's loop.
func (f *inflight) finished(ticket uint64, out []byte) {
	s, r := f.s, &f.s.Replies
	a := r.find(ticket)
	if a == nil || s.posts.closed.Load() {
		return
	}
	f.returned(a)
	s.router.answered(a.timing)
	if a.tell != nil {
		a.tell()
	}
	a.timing, a.tell = nil, nil
	if len(out) > 0 && out[0] == '-' {
		s.w.erred(a.info, out, 1)
	} else if isExec(a.info) {
		if n := s.tx.countFailed(out); n > 0 {
			s.w.erred(nil, out, n)
		}
	}
	r.put(ticket, out)
	if r.len() == 0 {
		s.w.waiting--
		r.memory.giveKeySet(f.keys)
		f.topo, f.keys, f.sagas, f.looks, f.anywhere, f.retries = nil, keySet{}, 0, 0, false, nil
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

func (f *inflight) fail(ticket uint64, why reply.Error) {
	w := reply.Writer{Proto: f.s.Conn.W.Proto}
	w.Error(why)
	f.finished(ticket, w.Buf)
}

// Emit implements peer.Emitter: it sends the replies that are in order, and resumes a connection that has waited
// for the last of them.
func (f *inflight) Emit() {
	s, r := f.s, &f.s.Replies
	r.emitting = false
	if s.posts.closed.Load() {
		return
	}
	s.Conn.BorrowBuffer()
	r.write(r.ready)
	r.emitted()
	if r.len() == 0 && r.holding {
		r.holding = false
		s.Conn.Resume()
		r.settle()
		s.endIteration()
	}
	s.Conn.Flush()
	s.closeOverLimit()
}

// mayOvertake tells whether a command may run while others are in flight. Commands on the same key must run in
// their order. Those on one key do, as they go to one node on one stream. A saga may have to start again, so it must
// share no key with the commands before and after it.
func (f *inflight) mayOvertake(args [][]byte) bool {
	s, r := f.s, &f.s.Replies
	info, err := s.Server.Table.Resolve(args)
	if err != "" || s.Debugger != nil ||
		s.tx.queue != nil || r.Mode != ReplyOn || f.retries.any() ||
		r.len() >= maxInFlight || r.early+len(r.behind.Buf) >= maxEarly || f.topo != s.Server.Env.Topology.Load() {
		return false
	}
	if f.anywhere {
		call := saga.Call{Cmd: info, Args: args, DB: s.DB, Out: &s.Conn.W, Client: s.engineClient()}
		return s.Server.Env.ScriptKeys(&call) > 0 && f.canChain(&call) && (info.Flags&command.BySHA == 0 || s.Server.KnowsScript(args[1]))
	}
	if f.looks > 0 || info.Route == command.RouteBroadcast { // what is behind a DBSIZE must not count, and what is before it must
		return f.looks == r.len() && f.isKeyspaceRead(info, args)
	}
	switch info = s.Server.Env.SingleKeyCommand(info, len(args)); info.Route {
	case command.RouteSingle:
		return f.sagas == 0 || !f.keys.has(args[info.KeyPos])
	case command.RouteSaga:
		if info.Flags&command.Blocking != 0 || s.w.crowded(info) || s.Server.Env.IsDynamic(&saga.Call{Cmd: info, Args: args}) {
			return false
		}
		keys := s.w.keysOf(info, args)
		for _, k := range keys {
			if f.keys.has(args[k.Pos]) {
				return f.canChain(&saga.Call{Cmd: info, Args: args, DB: s.DB, Out: &s.Conn.W, Client: s.engineClient()})
			}
		}
		return len(keys) > 0
	}
	return false
}

// postTo posts a request to its shard on this node, as a message that owns its memory, and pauses the connection
// until the reply is there.
func (f *inflight) postTo(h *shard.Handle, req *engine.Request) {
	f.s.Server.Stats.Posted.Add(1)
	own := *req
	own.Args, own.MaxElements = words.Clone(req.Args), 0
	ticket := f.begin(f.s.last)
	own.Epoch = f.topo.Assignments[h.Index].Epoch // the shard may move away, and back, before it runs
	f.s.Replies.hold()                            // on one node a client's commands run one after the other
	f.tell(h, &own, ticket)
}

// tell is postTo for a request that owns its memory and has a ticket. If the shard has left, the command is retried.
func (f *inflight) tell(h *shard.Handle, own *engine.Request, ticket uint64) {
	own.Out = &reply.Writer{Proto: f.s.Conn.W.Proto}
	own.Refused = false
	done := func() {
		f.s.posts.whileOpen(func() {
			if own.Refused {
				f.retry(ticket, keyCommand{own.Cmd, own.DB, own.Slot, own.Args, own.Client})
			} else {
				f.finished(ticket, own.Out.Buf)
			}
		})
	}
	handed := &f.s.Server.admission.handed
	before := handed.begun.Load()
	own.Done = func() {
		if own.Cmd.Flags&command.Write != 0 && !own.Refused && handed.begun.Load() != before { // as router.followed
			handed.after(done)
		} else {
			done()
		}
	}
	h.Send(own)
}
