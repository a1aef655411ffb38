package session

import (
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/programs"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/admission"
	"github.com/troupedb/troupe/gateway/redisync"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// router dispatches a session's commands to the place where they execute.
type router struct {
	s              *Session
	locked         *shard.Handle // the shard whose mailbox lock the session holds, or nil
	outOfMemory    bool          // the node was out of memory when the command started
	oom            reply.Error   // the error for script commands that add data, or "" if they are allowed
	scriptsFetched bool          // peers have already been queried for the command's scripts
	pendingMonitor [][]byte      // the EXEC to send to MONITOR clients once it has finished
}

// dispatch runs a command according to its route.
func (r *router) dispatch(info *command.Info, args [][]byte) {
	info = r.s.Server.Env.SingleKeyCommand(info, len(args))
	switch info.Route {
	case command.RouteSingle:
		r.runSingle(info, args)
	case command.RouteLocal:
		r.runLocal(info, args)
	case command.RouteRefuse:
		r.s.Conn.W.Error(reply.Error("ERR '" + info.FullName + "' is not supported by this node"))
	default:
		r.unlockShard()
		if r.fetchScripts(info, args, nil) {
			return
		}
		call := &r.s.w.call
		*call = saga.Call{Cmd: info, Args: args, DB: r.s.DB}
		r.runCall(call, nil)
	}
}

// runSingle runs a single-key command. If the session can lock the shard's mailbox, the command runs inline and the
// lock is kept for the next command. Otherwise the command is posted to the shard, or forwarded if the shard is remote.
func (r *router) runSingle(info *command.Info, args [][]byte) {
	s, env := r.s, r.s.Server.Env
	key := info.KeyPos
	var client engine.Client
	if s.Tracking != nil || s.NoTouch {
		client = s.engineClient()
	}
	keySlot := slot.Of(args[key])
	h := env.Shards[env.Slots.Shard(keySlot)]
	if primary := h.RemotePrimary(); primary != 0 {
		r.unlockShard()
		s.inflight.forward(primary, keyCommand{info, s.DB, keySlot, args, client})
		return
	}
	out := s.Replies.out()
	if s.w.fenced {
		out.Error(admission.ErrFenced)
		return
	}
	req := &s.w.req
	*req = engine.Request{
		Cmd: info, DB: s.DB, Slot: keySlot, Key: key, Args: args, Out: out, Now: s.w.clock(),
		Client: client, MaxElements: env.Chunks.MaxInline,
	}
	if topo := s.inflight.topo; topo != nil {
		req.Epoch = topo.Assignments[h.Index].Epoch
	}
	if h != r.locked && !r.lockShard(h) {
		s.inflight.postToShard(h, req)
		return
	}
	start, handoffsBefore := len(out.Buf), s.Server.handoffs.started.Load()
	switch ok := h.Execute(req); {
	case !ok:
		r.replaceWithError(out, start, reply.ErrInternal)
	case req.Refused:
		r.unlockShard()
		s.inflight.reroute(keyCommand{info, s.DB, keySlot, args, client})
	case req.Waits && req.OverBudget && info.Flags&command.ReadOnly != 0:
		r.unlockShard()
		call := &s.w.call
		*call = saga.Call{Cmd: env.Find(programs.LongRead), Args: args, DB: s.DB}
		r.runCall(call, nil)
	case req.Waits:
		r.unlockShard()
		s.inflight.postToShard(h, req)
	default:
		s.w.stats.InlineCommands++
		if info.Flags&command.Write != 0 && s.Server.handoffs.started.Load() != handoffsBefore {
			r.deferReplyForHandoffs(info, start)
		}
	}
}

// lockShard releases the mailbox lock that the session holds, if any, and tries to lock the mailbox of h.
func (r *router) lockShard(h *shard.Handle) bool {
	r.unlockShard()
	if !h.TryLockSpin() {
		return false
	}
	r.locked = h
	return true
}

// unlockShard releases the mailbox lock that the session holds, if any. It must be called before any system call and
// before starting a saga.
func (r *router) unlockShard() {
	if r.locked != nil {
		r.locked.Unlock()
		r.locked = nil
	}
}

// runCall runs a multi-shard command. It runs inline if all of its shards are idle, and as a message-driven saga
// otherwise. runCall fills in the session's fields of the call. If onReply is not nil, it receives the reply instead of
// the client, on the session's event loop, and the client stays paused until then.
func (r *router) runCall(call *saga.Call, onReply func(out *reply.Writer)) {
	s, out := r.s, r.s.Replies.out()
	if onReply != nil {
		out = &reply.Writer{Proto: s.Conn.W.Proto}
	}
	r.prepareCall(call, out)
	if call.Cmd.Flags&command.Blocking != 0 {
		call.Block = func(block *saga.Blocked) { s.block(call.Now, call, block) }
	}
	if s.w.fenced {
		call.Out.Error(admission.ErrFenced)
		r.finish(call.Out, onReply)
		return
	}
	if onReply == nil && s.inflight.chain(call) {
		return
	}
	if r.runInline(call) {
		r.finish(call.Out, onReply)
		return
	}
	s.Server.Stats.MessageSagas.Add(1)
	if onReply == nil && s.inflight.runOnLoop(call) {
		return
	}
	s.FlushStats() // the call may be an INFO, which reads the counters
	owned := call.Clone()
	owned.Post = s.poster.postAlways
	if call.Block != nil {
		owned.Block = func(block *saga.Blocked) { s.block(owned.Now, owned, block) }
	}
	s.Conn.Pause()
	var loop coordinator.Driver
	if call.Block != nil && s.w.loop != nil && s.Server.Env.LoopSafe(call) {
		loop = (*driver)(&s.inflight)
	}
	s.Server.Sagas.Submit(loop, owned, func() { s.poster.postIfOpen(func() { r.onCallReply(owned.Out, onReply) }) })
}

// prepareCall fills in the session's fields of a call.
func (r *router) prepareCall(call *saga.Call, out *reply.Writer) {
	s := r.s
	call.Now, call.Out, call.Local, call.Client = s.w.clock(), out, s, s.engineClient()
	if s.User.Restricted {
		call.User = s.User
	}
	if s.Link.Is(redisync.RoleUpstream) {
		// The upstream server has already executed the command, so it must not be refused.
		call.Allowance = engine.Unlimited
	}
	if s.Port.ClusterMode {
		call.NodeScope = s.Server.Env.Topology.Load()
	}
	if s.input.settings.HasRestrictions() {
		call.Admit = s.scriptCheck()
	}
}

// onCallReply handles the reply of a call that ran as a message-driven saga. The reply is empty if the client has
// blocked, in which case the event that ends the wait sends the reply.
func (r *router) onCallReply(out *reply.Writer, onReply func(*reply.Writer)) {
	switch s := r.s; {
	case s.blocked != nil || len(out.Buf) == 0:
	case onReply == nil:
		s.replyAndResume(out)
	default:
		s.Conn.Resume()
		s.Replies.ProtectOutput()
		if r.finish(out, onReply); !s.Conn.Paused() { // the callback may have paused the client again
			r.finishCommand()
			s.Replies.applyReplyMode()
		}
		s.endIteration()
	}
}

// finish passes a reply to onReply. If onReply is nil, the reply is already in the client's output.
func (r *router) finish(out *reply.Writer, onReply func(*reply.Writer)) {
	if onReply == nil {
		return
	}
	r.s.Conn.W.WaitForPosition = max(r.s.Conn.W.WaitForPosition, out.WaitForPosition)
	if out.Errs > 0 {
		r.s.w.stats.CountErrors(nil, out.Buf, out.Errs)
	}
	onReply(out)
}

// runInline tries to run the call on this goroutine and reports whether it completed. A panic in the program results in
// an internal error reply.
func (r *router) runInline(call *saga.Call) (done bool) {
	w, start := r.s.w, len(call.Out.Buf)
	defer func() {
		if p := recover(); p != nil {
			w.srv.Stats.RecordPanic(p)
			reason := reply.ErrInternal
			if w.runner != nil && w.runner.RolledBack() {
				reason = saga.ErrRolledBack
			}
			r.replaceWithError(call.Out, start, reason)
			done = true
		}
	}()
	runner := w.runner
	if runner == nil {
		runner = w.srv.Env.NewRunner()
		if !w.srv.Loading.Active() { // a runner created while loading has no shards and must not be cached
			w.runner = runner
		}
	}
	return runner.Inline(call)
}

// runLocal runs a command of RouteLocal.
func (r *router) runLocal(info *command.Info, args [][]byte) {
	s, c := r.s, &r.s.w.local
	*c = LocalCall{Cmd: info, Args: args, Out: &s.Conn.W, DB: &s.DB}
	r.unlockShard()
	if s.Server.unsupportedByPeer(info) {
		c.Out.Error(saga.ErrUnsupported)
		return
	}
	if info.Flags&actsOnConnection != 0 {
		s.Server.commands[info.ID].Run(s, c)
		return
	}
	out, start := &s.Conn.W, len(s.Conn.W.Buf)
	out.Limit(s.Server.Env.Config.Load().ReplyLimit(engine.Normal))
	if s.Server.commands[info.ID].Run(s, c); out.EndLimit() {
		r.replaceWithError(out, start, reply.ErrTooLarge)
	}
}

// actsOnConnection marks the local commands that run without a reply limit, because they have irreversible effects or
// write output other than their reply. None of them returns stored data, and EXEC is limited as a saga.
const actsOnConnection = command.NoScript | command.PubSub | command.MayReplicate

// replyAndResume sends the reply that the connection was paused for, and resumes the connection.
func (s *Session) replyAndResume(out *reply.Writer) {
	if s.poster.closed.Load() {
		return
	}
	s.Conn.Resume()
	s.router.finishCommand()
	s.Replies.write(out.Buf)
	if out.Errs > 0 {
		if s.w.stats.CountErrors(s.last, out.Buf, out.Errs); s.last.Spec == &execSpec {
			s.tx.countFailed(out.Buf)
		}
	}
	s.Replies.applyReplyMode()
	s.endIteration()
}

// finishCommand completes the timing and MONITOR output of the command that the client was waiting for.
func (r *router) finishCommand() {
	t := r.s.timing
	r.s.timing = nil
	r.s.finishTiming(t)
	if r.pendingMonitor != nil {
		r.s.feedMonitors(r.s.DB, r.pendingMonitor)
		r.pendingMonitor = nil
	}
}

// Preparation implements saga.Preparer.
func (s *Session) Preparation(cmd *command.Info, args [][]byte) func() any {
	if prepare := s.Server.commands[cmd.ID].Prepare; prepare != nil {
		return prepare(s.Server, args)
	}
	return nil
}

// RunLocal implements saga.Local.
func (s *Session) RunLocal(cmd *command.Info, args [][]byte, db *int, out *reply.Writer, t *saga.Tx) {
	if s.poster.closed.Load() {
		out.Error(errConnClosed)
		return
	}
	if s.tx.postponing && s.Server.isClusterWide(cmd, args) {
		if c := &s.Server.commands[cmd.ID]; c.AlsoInTx {
			c.Run(s, &LocalCall{Cmd: cmd, Args: args, Out: &reply.Writer{Proto: out.Proto}, Tx: t, DB: db})
		}
		out.Null() // a placeholder, which splice replaces
		return
	}
	if s.Server.unsupportedByPeer(cmd) {
		out.Error(saga.ErrUnsupported)
		return
	}
	r := &LocalCall{Cmd: cmd, Args: args, Out: out, Tx: t, DB: db}
	start := len(out.Buf)
	defer func() { // the saga needs a reply even if the handler panics
		if p := recover(); p != nil {
			s.Server.Stats.RecordPanic(p)
			out.Buf = out.Buf[:start]
			out.Error(reply.ErrInternal)
		}
	}()
	s.Server.commands[cmd.ID].Run(s, r)
}
