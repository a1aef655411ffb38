package session

import (
	"math/rand/v2"
	"time"

	"github.com/troupedb/troupe/coordinator/programs"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/router"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// run queues the command if a transaction is open. Otherwise it dispatches, counts and times the command.
func (s *Session) run(info *command.Info, args [][]byte) {
	s.last = info
	if s.tx.queue != nil && info.Flags&command.Immediate == 0 {
		s.enqueue(info, args)
		return
	}
	loop := s.stats
	if loop.ShouldTimeEveryCall(&s.input.settings.Slow, info, len(args)) {
		s.runTimed(info, args)
		return
	}
	if loop.AdvanceHotKeySampler() {
		loop.SampleFastKey(info, args)
	}
	if loop.AlreadySampled(info) {
		s.dispatch(info, args)
		loop.Count(info)
		return
	}
	ticket, start := s.Replies.NextTicket(), loop.StartTimer()
	refused := s.dispatchTimed(info, args)
	took := max(time.Since(start), 1)
	loop.Count(info)
	if refused {
		loop.SkipTiming(info)
		return
	}
	loop.RecordSample(info, took, s.pendingTiming(ticket, start))
}

// dispatch runs a command according to its route. The session runs local commands itself, and passes commands that need
// shards to its router.
func (s *Session) dispatch(info *command.Info, args [][]byte) {
	info = s.Server.env.SingleKeyCommand(info, len(args))
	switch info.Route {
	case command.RouteSingle:
		if s.slotMap != nil && s.redirect(info, args) {
			return
		}
		var client engine.Client
		if s.Tracking != nil || s.NoTouch || s.unmetered || s.input.settings.Upstream != nil {
			client = s.engineClient()
		}
		if !s.router.RunSingle(info, args, s.DB, client) {
			s.runCall(&saga.Call{Cmd: s.Server.Table.Find(programs.LongRead), Args: args, DB: s.DB}, nil)
		}
	case command.RouteLocal:
		if info.Flags&command.Enqueues != 0 && s.Replies.Len() > 0 {
			s.router.HoldPublish(info, args)
			return
		}
		s.runLocal(info, args)
	case command.RouteRefuse:
		s.Conn.W.Error(reply.Error("ERR '" + info.FullName + "' is not supported by this node"))
	default:
		s.router.UnlockShard()
		if !s.fetchScripts(info, args, nil) {
			call := &s.w.call
			*call = saga.Call{Cmd: info, Args: args, DB: s.DB}
			s.runCall(call, nil)
		}
	}
}

// canPipeline reports whether a command may start while others are in flight. A command that is going to fail, or that
// must first fetch its script from other nodes, waits for them instead.
func (s *Session) canPipeline(args [][]byte) bool {
	info, err := s.Server.Table.Resolve(args)
	switch {
	case err != "" || s.Debugger != nil || !s.router.AcceptsMore():
		return false
	case s.tx.queue != nil || info.Spec == &multiSpec:
		return s.tx.canPipeline(info, args)
	}
	return s.hasScriptFor(info, args) && s.router.CanPipeline(info, args, s.DB, s.engineClient())
}

// hasScriptFor reports whether this node has the script that a command names by its SHA1, if there is one.
func (s *Session) hasScriptFor(info *command.Info, args [][]byte) bool {
	return info.Flags&command.BySHA == 0 || s.Server.HasScript(args[1])
}

// runCall fills in the session's fields of a multi-shard call and runs it. If onReply is not nil, it receives the reply
// instead of the client, on the session's event loop, and the client stays paused until then.
func (s *Session) runCall(call *saga.Call, onReply func(out *reply.Writer)) {
	out := s.Replies.Out()
	if onReply != nil {
		out = &reply.Writer{Proto: s.Conn.W.Proto}
	}
	s.prepareCall(call, out)
	if !s.hasRoomFor(call) {
		out.Error(reply.ErrCallMemory)
		s.deliver(out, onReply)
		return
	}
	if s.Server.env.MayBlock(call.Cmd, call.Args) {
		call.Block = func(block *saga.Blocked) { s.block(call.Now, call, block) }
	}
	switch s.router.RunCall(call, onReply == nil) {
	case router.Completed:
		s.deliver(call.Out, onReply)
	case router.InFlight:
	case router.NeedsActor:
		s.submit(call.Clone(), onReply)
	}
}

const (
	// stepBytes estimates the memory that a call needs for each of its keys and queued commands, on top of their text.
	stepBytes = 512
	// textCopies counts the copies of that text: in the client's buffer, in the call, and on the way to the shards.
	textCopies = 3
	// uncheckedCallBytes is the estimate up to which a call always starts.
	uncheckedCallBytes = engine.InlineElements * stepBytes
)

// hasRoomFor reports whether the node has enough memory to start a call. A call with one step always starts, as a
// plain SET does.
func (s *Session) hasRoomFor(call *saga.Call) bool {
	if s.input.settings.MaxMemory == 0 || call.Limits == engine.Unlimited {
		return true
	}
	steps, text := s.countSteps(call.Cmd, call.Args), textBytes(call.Args)
	for i := range call.Queue {
		steps += s.countSteps(call.Queue[i].Cmd, call.Queue[i].Args)
		text += textBytes(call.Queue[i].Args)
	}
	n := int64(steps)*stepBytes + text*textCopies
	return steps == 1 || n <= uncheckedCallBytes || s.Server.Shards.Memory.HasRoomForCall(n)
}

const (
	// requestCopies counts the copies of a huge request: the request, the value, and three on the way to a replica.
	requestCopies = 5
	// uncheckedRequestBytes is the size up to which hasRoomForRequest is always true.
	uncheckedRequestBytes = engine.MinMessageBytes / 2
)

// hasRoomForRequest reports whether the node has enough memory for a request of size bytes. Other types count twice as
// much as strings, because they cannot adopt an argument, and encode it again for the log.
func (s *Session) hasRoomForRequest(info *command.Info, size int) bool {
	if s.Link.Is(RoleUpstream) {
		return true // The upstream server has already executed the command.
	}
	if info.Flags&command.Write != 0 && info.Group != command.GroupString {
		size *= 2
	}
	return size <= engine.MinMessageBytes || s.Server.Shards.Memory.HasRoomForCall(requestCopies*int64(size))
}

func textBytes(args [][]byte) (n int64) {
	for _, arg := range args {
		n += int64(len(arg))
	}
	return n
}

// countSteps returns an upper bound on the number of a command's keys, and at least 1.
func (s *Session) countSteps(info *command.Info, args [][]byte) int {
	const fewArgs = 8 // Finding their keys would cost more than it is worth.
	switch {
	case info.Route != command.RouteSaga:
		return 1
	case len(args) <= fewArgs:
		return max(len(args)-1, 1)
	}
	return 1 + len(s.w.routing.KeysOf(info, args))
}

// submit pauses the client and runs a prepared call, which must own its memory, as a message-driven saga.
func (s *Session) submit(call *saga.Call, onReply func(out *reply.Writer)) {
	s.FlushStats() // the call may be an INFO, which reads the counters
	if s.Server.env.MayBlock(call.Cmd, call.Args) {
		call.Block = func(block *saga.Blocked) { s.block(call.Now, call, block) }
	}
	s.router.Submit(call, func() { s.onCallReply(call.Out, onReply) })
}

// prepareCall fills in the session's fields of a call.
func (s *Session) prepareCall(call *saga.Call, out *reply.Writer) {
	call.Now, call.Out, call.Local, call.Client = s.w.routing.Now(), out, s, s.engineClient()
	call.Sender, call.Seed = s.User, rand.Uint64()
	if s.User.Restricted {
		call.User = s.User
	}
	if s.Link.Is(RoleUpstream) {
		// The upstream server has already executed the command, so it must not be refused.
		call.Limits = engine.Unlimited
	}
	if s.Port.ClusterMode {
		call.NodeScope = s.Server.Topology.Load()
	}
	if s.input.settings.HasRestrictions() {
		call.Admit = s.scriptCheck()
	}
}

// onCallReply handles the reply of a call that ran as a message-driven saga. The reply is empty if the client has
// blocked, in which case the event that ends the wait sends the reply.
func (s *Session) onCallReply(out *reply.Writer, onReply func(*reply.Writer)) {
	switch {
	case s.blocked != nil:
		s.endIteration() // Invalidations have been waiting to see whether the command would reply.
	case len(out.Buf) == 0:
	case onReply == nil:
		s.replyAndResume(out)
	default:
		s.Conn.Resume()
		s.Replies.ProtectOutput()
		s.deliver(out, onReply)
		if !s.Conn.Paused() { // the callback may have paused the client again
			s.finishCommand()
			s.Replies.ApplyMode()
		}
		s.endIteration()
	}
}

// deliver passes a reply to onReply. If onReply is nil, the reply is already in the client's output.
func (s *Session) deliver(out *reply.Writer, onReply func(*reply.Writer)) {
	if onReply == nil {
		return
	}
	s.Conn.W.WaitForPosition = max(s.Conn.W.WaitForPosition, out.WaitForPosition)
	if out.Errs > 0 {
		s.stats.CountErrors(nil, out.Buf, out.Errs)
	}
	onReply(out)
}

// runLocal runs a command whose route is RouteLocal.
func (s *Session) runLocal(info *command.Info, args [][]byte) {
	c := &s.w.local
	*c = LocalCall{Cmd: info, Args: args, Out: s.Replies.Out(), DB: &s.DB}
	s.router.UnlockShard()
	if s.Server.unsupportedByPeer(info) {
		c.Out.Error(saga.ErrUnsupported)
		return
	}
	if info.Flags&actsOnConnection != 0 {
		s.Server.commands[info.ID].Run(s, c)
		return
	}
	out, start := &s.Conn.W, len(s.Conn.W.Buf)
	out.Limit(s.Server.Shards.Config().ReplyLimit(engine.Normal))
	s.Server.commands[info.ID].Run(s, c)
	if out.EndLimit() {
		s.router.ReplaceWithError(out, start, reply.ErrTooLarge)
	}
}

// actsOnConnection marks the local commands that run without a reply limit, because they have irreversible effects or
// write output other than their reply. None of them returns stored data, and EXEC is limited as a saga.
const actsOnConnection = command.NoScript | command.PubSub | command.MayReplicate

// replyAndResume sends the reply that the connection was paused for, and resumes the connection.
func (s *Session) replyAndResume(out *reply.Writer) {
	if s.poster.Closed() {
		return
	}
	s.Conn.Resume()
	s.measureLateReply(s.last, s.timing, out.Buf)
	s.finishCommand()
	s.Replies.Write(out.Buf)
	if out.Errs > 0 {
		s.stats.CountErrors(s.last, out.Buf, out.Errs)
		if s.last.Spec == &execSpec {
			s.countFailed(s.tx.execCommands, out.Buf)
		}
	}
	s.Replies.ApplyMode()
	s.endIteration()
}

// finishCommand completes the timing and MONITOR output of the command that the client was waiting for.
func (s *Session) finishCommand() {
	t := s.timing
	s.timing, s.current.unblock = nil, notUnblocked
	s.finishTiming(t)
	if s.current.pendingMonitor != nil {
		s.feedMonitors(s.DB, s.current.pendingMonitor)
		s.current.pendingMonitor = nil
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
	if s.poster.Closed() {
		out.Error(errConnClosed)
		return
	}
	if s.tx.postponing && s.Server.isClusterWide(cmd, args) {
		if c := &s.Server.commands[cmd.ID]; c.AlsoInTx {
			c.Run(s, &LocalCall{Cmd: cmd, Args: args, Out: &reply.Writer{Proto: out.Proto}, Tx: t, DB: db})
		}
		out.Null() // a placeholder, which transaction.splice replaces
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

// errConnClosed is the reply to a saga's local command after the connection has closed. No client reads it, but the
// saga needs a reply in order to finish.
const errConnClosed reply.Error = "ERR the connection is closed"
