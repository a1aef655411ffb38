package session

import (
	"strings"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Data implements netloop.Session: it runs the commands in the input until there is no whole one
// left, the connection is paused, or there is too much unsent output.
func (s *Session) Data(in []byte) (consumed int) {
	if s.Server.loading.reason.Load() != nil {
		s.Server.loading.mu.RLock()
		defer s.Server.loading.mu.RUnlock()
	}
	s.Refresh()
	s.w.clockRead = false
	s.input.clearHeld(s)
	s.input.lastActive = s.w.clock()
	if s.poster.invalidations.pending.Load() {
		s.flushInvalidations() // what was known before the commands came, before their replies
	}
	start := len(s.Conn.W.Buf)
	s.input.size = len(in)
	if s.shared.killed.Load() {
		s.Conn.Close()
		return 0
	}
	if s.input.largeArg.Active() && !s.input.finishLargeArg(s.Conn, s.w) {
		return 0
	}
	for done := false; !done; {
		n := 0
		n, done = s.runCommands(in[consumed:])
		consumed += n
	}
	if s.Replies.len() > 0 {
		s.Replies.pauseUntilDrained() // it bounds what is in flight, and a client that hangs up still gets its replies
	}
	if s.Server.admission.draining.Load() && consumed == len(in) && len(s.Conn.W.Buf) > 0 {
		s.closeIfDone()
	}
	s.w.netIn += uint64(consumed)
	s.w.netOut += uint64(max(0, len(s.Conn.W.Buf)-start))
	s.router.unlockShard()
	s.w.lookahead.reset()
	s.input.size = 0
	s.endIteration()
	return consumed
}

// work runs the commands in the input. done is false after a command that has panicked: it was
// consumed and answered, and work must be called again for the commands behind it.
func (s *Session) runCommands(in []byte) (consumed int, done bool) {
	at := replyPosition{start: noCommand}
	defer func() {
		if p := recover(); p != nil {
			s.handlePanic(p, at)
		}
	}()
	for !s.Conn.Paused() && !s.Conn.Closing() && len(s.Conn.W.Buf) < eventloop.SoftOutputLimit {
		s.Replies.flushReady()
		args, n, err := s.nextCommand(in[consumed:])
		if s.Replies.len() > 0 && (err != nil || len(args) > 0 && !s.inflight.canPipeline(args)) {
			s.Replies.pauseUntilDrained() // the command is parsed again when all replies before its own are there
			return consumed, true
		}
		if s.Server.admission.pause.Load() != nil && err == nil && len(args) > 0 && s.holdIfPaused(args) {
			return consumed, true
		}
		consumed += n
		if err != nil {
			s.protocolError(err)
			break
		}
		if len(args) == 0 {
			consumed += s.input.beginLargeArg(s.Conn, s.w, in[consumed:])
			break
		}
		if resp.IsCrossProtocol(args[0]) && s.Server.Table.Lookup(args[0]) == nil {
			s.rejectHTTP(in)
			return consumed, true
		}
		at = s.Replies.position()
		s.handleCommand(args)
		if len(s.input.extents) > 0 {
			s.input.releaseLargeArgs()
		}
		at.start = noCommand
	}
	return consumed, true
}

func (s *Session) protocolError(err *resp.ProtocolError) {
	unauth := err == resp.ErrUnauthMultibulk || err == resp.ErrUnauthBulk
	switch loading := s.Server.Loading(); {
	case err.Silent():
		s.Server.Stats.QueryDisconnects.Add(1)
	case unauth && loading != "" && s.input.settings.Users.NoAuthRequired(): // the cluster may want no password, so the client is to try again
		s.Conn.W.Error(loading)
	default:
		s.Conn.W.Buf = err.AppendReply(s.Conn.W.Buf)
	}
	s.Conn.CloseAfterReply()
}

// command runs one command. CLIENT REPLY decides whether the client gets the reply.
func (s *Session) handleCommand(args [][]byte) {
	out := s.Replies.out()
	start, errs := len(out.Buf), out.Errs
	s.Replies.start, s.Replies.muted = start, s.Replies.Mode != ReplyOn
	info, err := s.resolve(args)
	if s.Debugger != nil && s.routeToDebugger(info, args, err) {
		info = nil
	} else if err != "" {
		s.reject(info, err)
		info = nil
	} else if s.Server.Env.Monitored.Load() {
		s.runMonitored(info, args)
	} else {
		s.run(info, args)
	}
	if out.Errs > errs {
		s.w.countErrors(info, out.Buf[start:], out.Errs-errs)
	}
	if !s.Conn.Paused() { // else answer calls it
		s.Replies.applyReplyMode()
	}
	if s.Caching && s.tx.queue == nil && (info == nil || !strings.HasPrefix(info.FullName, "client|")) {
		s.Caching = false // CLIENT CACHING was for this command
	}
	s.Replies.markImmediate()
}

const (
	errNotInMulti      reply.Error = "ERR Command not allowed inside a transaction"
	errDebugNotAllowed reply.Error = "ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", " +
		"you can run it from a local connection, otherwise you need to set this option in the configuration file, " +
		"and then restart the server."
)

func errSubscribed(name string) reply.Error {
	return reply.Error("ERR Can't execute '" + name +
		"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
}

// resolve finds the command that args name, or the error with which it is refused.
func (s *Session) resolve(args [][]byte) (*command.Info, reply.Error) {
	info := s.Server.Table.Lookup(args[0])
	if info == nil || len(info.Subs()) > 0 || !info.AcceptsArgCount(len(args)) {
		var err reply.Error
		if info, err = s.Server.Table.Resolve(args); err != "" {
			return info, err
		}
	}
	switch {
	case info.Flags&command.Debugging != 0 && !s.input.settings.mayDebug(s.Conn):
		return info, errDebugNotAllowed
	case !s.Authed && info.Flags&command.NoAuth == 0 && !s.input.settings.Users.NoAuthRequired():
		return info, reply.ErrNoAuth
	case s.tx.queue != nil && info.Flags&command.NoMulti != 0:
		return info, errNotInMulti
	}
	if s.User.Restricted {
		if err := s.checkACL(info, args); err != "" {
			return info, err
		}
	}
	switch {
	case s.Subs > 0 && !s.Conn.W.Resp3() && info.Flags&command.WhileSubscribed == 0:
		return info, errSubscribed(info.FullName)
	case s.Server.loading.reason.Load() != nil && rejectedWhileLoading(info):
		return info, s.Server.Loading()
	case s.Server.Env.ScriptTracker.Busy() && info.Flags&command.AllowBusy == 0:
		return info, s.Server.Env.ScriptTracker.BusyWith().BusyError()
	case s.input.settings.hasRestrictions():
		return info, s.checkRestrictions(info, args)
	}
	return info, ""
}

// refuse answers with an error. It makes an open transaction fail; a refused EXEC ends the transaction.
func (s *Session) reject(info *command.Info, err reply.Error) {
	if s.tx.queue != nil {
		s.tx.queue.failed = true
	}
	if info != nil {
		s.w.metrics.counter(info).rejected++
		if info.Spec == &execSpec {
			s.tx.queue = nil
			s.tx.unwatch()
			err = errExecAbort(err)
		}
		// Redis runs WATCH while it loads, so a client does not expect its EXEC to be unguarded after this refusal.
		if info.Spec == &watchSpec && s.tx.queue == nil && strings.HasPrefix(string(err), "LOADING") {
			s.tx.watchError = err
		}
	}
	s.Replies.out().Error(err)
}

func errExecAbort(err reply.Error) reply.Error {
	return reply.Error("EXECABORT Transaction discarded because of: " + strings.TrimPrefix(string(err), "ERR "))
}
