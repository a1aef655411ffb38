package session

import (
	"strings"

	"github.com/troupedb/troupe/actors/timeslice"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Data implements eventloop.Session. It runs the commands in the input until no complete command remains, the
// connection is paused, there is too much unsent output, or the time slice has ended.
func (s *Session) Data(in []byte) (consumed int) {
	s.router.AssertUnlocked() // The loop has made system calls since the last input.
	if loading := s.Server.Loading; loading.Active() {
		loading.Hold()
		defer loading.Release()
	}
	s.Refresh()
	s.w.routing.ExpireClock()
	s.input.clearHeld(s)
	s.input.lastActive = s.w.routing.Now()
	if s.invalidations.pending.Load() {
		s.flushInvalidations() // invalidations that predate the commands must precede their replies
	}
	if s.Subs > 0 {
		s.Server.hub.WriteMessages(s) // and so must messages
	}
	start := len(s.Conn.W.Buf)
	s.input.size = len(in)
	if s.shared.killed.Load() {
		s.Conn.Close()
		return 0
	}
	if s.input.largeArg.Active() && !s.input.finishLargeArg(s) {
		return 0
	}
	s.traffic.Reads++
	s.stats.Reads++
	earlier := s.traffic.Commands
	for done := false; !done; {
		n := 0
		n, done = s.runCommands(in[consumed:])
		consumed += n
	}
	if s.traffic.Commands > earlier {
		s.traffic.Pipelines++
		s.stats.Pipelines++
	}
	if s.Replies.Len() > 0 {
		s.Replies.PauseUntilDrained() // bounds the commands in flight, and lets a half-closed client get its replies
	}
	if len(s.input.withdrawn) > 0 {
		s.Conn.Redeliver()
	} else if s.Server.Admission.Draining() && consumed == len(in) && len(s.Conn.W.Buf) > 0 {
		s.closeIfDone()
	}
	s.countInput(consumed)
	s.Replies.CountOutput(max(0, len(s.Conn.W.Buf)-start))
	s.router.UnlockShard()
	s.w.lookahead.reset()
	s.input.size = 0
	s.endIteration()
	return consumed
}

// runCommands runs the commands in the input. done is false if a command panicked. That command has been consumed and
// answered, and runCommands must be called again for the remaining ones.
func (s *Session) runCommands(in []byte) (consumed int, done bool) {
	pos := replyPosition{start: noCommand}
	defer func() {
		if p := recover(); p != nil {
			s.handlePanic(p, pos)
		}
	}()
	slice := s.beginTimeSlice()
	for !s.Conn.Paused() && !s.Conn.Closing() && len(s.Conn.W.Buf) < eventloop.SoftOutputLimit {
		s.Replies.FlushReady()
		if len(s.input.withdrawn) > 0 {
			s.input.drained = len(s.input.withdrawn) == 1 && consumed == len(in)
			s.runWithdrawn()
			if len(s.input.withdrawn) > 0 && s.mustYield(&slice) {
				break
			}
			continue
		}
		args, n, err := s.nextCommand(in[consumed:])
		if s.Replies.Len() > 0 && (err != nil || len(args) > 0 && !s.canPipeline(args)) {
			s.Replies.PauseUntilDrained() // the command is parsed again once all earlier replies have arrived
			return consumed, true
		}
		if s.Server.pause.current.Load() != nil && err == nil && len(args) > 0 && s.holdIfPaused(args) {
			if s.input.heldArgs != nil {
				consumed += n // otherwise the arguments after the last large one would be parsed as commands
			}
			return consumed, true
		}
		consumed += n
		if err != nil {
			s.protocolError(err)
			break
		}
		if len(args) == 0 {
			if !s.router.MayWithdraw() { // Withdrawn commands could not run while an argument is being read.
				consumed += s.input.beginLargeArg(s, in[consumed:])
			}
			break
		}
		if resp.IsCrossProtocol(args[0]) && s.Server.Table.Lookup(args[0]) == nil {
			s.rejectHTTP(in)
			return consumed, true
		}
		pos = replyPosition{len(s.Replies.Out().Buf), s.Replies.NextTicket()}
		s.input.drained = consumed == len(in)
		s.handleCommand(args, n+s.input.largeArgBytes)
		s.traffic.Commands++
		if len(s.input.extents) > 0 {
			s.input.releaseLargeArgs()
		}
		pos.start = noCommand
		if consumed < len(in) && s.mustYield(&slice) {
			s.Conn.Redeliver()
			break
		}
	}
	return consumed, true
}

// beginTimeSlice returns the time for which the session may run commands. It is short after the session has had to
// yield, because the command of another client can need several iterations of the event loop.
func (s *Session) beginTimeSlice() (slice timeslice.Slice) {
	if s.input.yielded {
		s.input.yielded, slice = false, s.Server.Shards.Timer.UntilNextTick()
	}
	return slice
}

// mustYield reports whether the session must let the other clients of its event loop run, and records the result.
func (s *Session) mustYield(slice *timeslice.Slice) bool {
	s.input.yielded = s.Server.Shards.Timer.Spent(slice)
	return s.input.yielded
}

// runWithdrawn processes the first item that the router has withdrawn, or pauses the connection if it has to wait. A
// command is checked again, but it has already been counted and reported to MONITOR clients.
func (s *Session) runWithdrawn() {
	next := s.input.withdrawn[0]
	if next.Args != nil && s.Replies.Len() > 0 && !s.canPipeline(next.Args) {
		s.Replies.PauseUntilDrained()
		return
	}
	if next.Args != nil && s.holdIfPaused(next.Args) {
		return
	}
	if s.input.withdrawn = s.input.withdrawn[1:]; len(s.input.withdrawn) == 0 {
		s.input.withdrawn = nil
	}
	defer s.Replies.MarkImmediate()
	out := s.Replies.StartCommand()
	if next.Args == nil {
		out.Raw(next.Replies)
		return
	}
	start, errs := len(out.Buf), out.Errs
	info, err := s.resolve(next.Args)
	if err != "" {
		s.reject(info, err)
		info = nil
	} else {
		s.last = info
		s.dispatch(info, next.Args)
	}
	if out.Errs > errs {
		s.stats.CountErrors(info, out.Buf[start:], out.Errs-errs)
	}
}

func (s *Session) protocolError(err *resp.ProtocolError) {
	unauth := err == resp.ErrUnauthMultibulk || err == resp.ErrUnauthBulk
	switch loading := s.Server.Loading.Err(); {
	case err.Silent():
		s.Server.Stats.QueryDisconnects.Add(1)
	case unauth && loading != "" && s.input.settings.Users.NoAuthRequired():
		// The cluster may not require a password, so ask the client to retry.
		s.Conn.W.Error(loading)
	default:
		s.Conn.W.Buf = err.AppendReply(s.Conn.W.Buf)
	}
	s.Conn.CloseAfterReply()
}

// handleCommand runs one command, whose request had size bytes. CLIENT REPLY determines whether the client receives the
// reply.
func (s *Session) handleCommand(args [][]byte, size int) {
	out := s.Replies.StartCommand()
	start, errs := len(out.Buf), out.Errs
	info, err := s.resolve(args)
	if size > uncheckedRequestBytes && err == "" && !s.hasRoomForRequest(info, size) {
		err = reply.ErrCallMemory
	}
	if s.input.settings.Slow.LargeRequests.ExceededBy(size) && err == "" {
		s.logLargeRequest(info, args, size)
	}
	if live := &s.Server.Stats.Live; live.Active() && err == "" {
		live.Command(s.Conn.Remote, s.DB, info, args)
	}
	if s.Debugger != nil && s.routeToDebugger(info, args, err) {
		info = nil
	} else if err != "" {
		s.reject(info, err)
		info = nil
	} else if s.Server.Metrics.HotTracker.ShouldSample() {
		s.runSampled(info, args, size)
	} else if s.Server.env.Monitored.Load() {
		s.runMonitored(info, args)
	} else {
		s.run(info, args)
	}
	if out.Errs > errs {
		s.stats.CountErrors(info, out.Buf[start:], out.Errs-errs)
	}
	if n := len(out.Buf) - start; s.input.settings.Slow.LargeReplies.ExceededBy(n) && info != nil {
		s.logLargeInlineReply(info, args, n)
	}
	if !s.Conn.Paused() { // otherwise replyAndResume applies the mode
		s.Replies.ApplyMode()
	}
	if s.Caching && s.tx.queue == nil && (info == nil || !strings.HasPrefix(info.FullName, "client|")) {
		s.Caching = false // CLIENT CACHING applies to a single command
	}
	s.Replies.MarkImmediate()
}

const (
	errNotInMulti      reply.Error = "ERR Command not allowed inside a transaction"
	errDebugNotAllowed reply.Error = "ERR DEBUG command not allowed. If the enable-debug-command option is set to " +
		"\"local\", you can run it from a local connection, otherwise you need to set this option in the " +
		"configuration file, and then restart the server."
)

func errSubscribed(name string) reply.Error {
	return reply.Error("ERR Can't execute '" + name +
		"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
}

// resolve looks up the command named by args. It returns an error if the command must be rejected. Its checks have side
// effects: they may evict keys or add an entry to the ACL log.
func (s *Session) resolve(args [][]byte) (*command.Info, reply.Error) {
	info := s.Server.Table.Lookup(args[0])
	if info == nil || len(info.Subs()) > 0 || !info.AcceptsArgCount(len(args)) {
		var err reply.Error
		if info, err = s.Server.Table.Resolve(args); err != "" {
			return info, err
		}
	}
	switch {
	case info.Flags&command.Debugging != 0 && !s.input.settings.AllowsDebug(isLocal(s.Conn)):
		return info, errDebugNotAllowed
	case !s.Authed && info.Flags&command.NoAuth == 0 && !s.input.settings.Users.NoAuthRequired():
		return info, reply.ErrNoAuth
	case s.tx.queue != nil && info.Flags&command.NoMulti != 0:
		return info, errNotInMulti
	case len(args) > maxArgsForAnyKey && exceedsKeyWork(info, args):
		return info, errKeyWork
	}
	if s.User.Restricted {
		if err := s.checkACL(info, args); err != "" {
			return info, err
		}
	}
	switch {
	case s.Subs > 0 && !s.Conn.W.Resp3() && info.Flags&command.WhileSubscribed == 0:
		return info, errSubscribed(info.FullName)
	case s.Server.Loading.Active() && admission.RejectedWhileLoading(info):
		return info, s.Server.Loading.Err()
	case s.Server.ScriptTracker.Busy() && info.Flags&command.AllowBusy == 0:
		return info, s.Server.ScriptTracker.BusyWith().BusyError()
	case s.input.settings.HasRestrictions():
		return info, s.checkRestrictions(info, args)
	}
	return info, ""
}

// reject replies with an error and marks an open transaction as failed. Rejecting EXEC discards the transaction.
func (s *Session) reject(info *command.Info, err reply.Error) {
	if s.tx.queue != nil {
		s.tx.queue.failed = true
	}
	if info != nil {
		s.stats.CountRejected(info)
		if info.Spec == &execSpec {
			s.tx.queue = nil
			s.tx.unwatch()
			err = reply.ExecAbort(err)
		}
		// A client may ignore the error of a WATCH, which Redis allows while loading. Make its EXEC fail rather than
		// run without the watch.
		if info.Spec == &watchSpec && s.tx.queue == nil &&
			(strings.HasPrefix(string(err), "LOADING") || strings.HasPrefix(string(err), "CLUSTERDOWN")) {
			s.tx.watchError = err
		}
	}
	s.Replies.Out().Error(err)
}
