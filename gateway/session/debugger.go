package session

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Debugger debugs the next script of a client that has sent SCRIPT DEBUG. Its methods are called on the session's event
// loop.
type Debugger interface {
	// Started reports whether the script has started. From then on, all of the client's commands go to the debugger.
	Started() bool
	// Handle processes the initial EVAL or a subsequent debugger command.
	Handle(s *Session, r *LocalCall)
	// Close notifies the debugger that the client has disconnected.
	Close()
}

const (
	errDebugBySHA   reply.Error = "ERR Please use EVAL instead of EVALSHA for debugging"
	errDebugInMulti reply.Error = "ERR Scripts cannot be debugged inside MULTI"
)

// routeToDebugger passes a command to the session's debugger if it is meant for it, and reports whether the command was
// handled. info and err are the results of resolve.
func (s *Session) routeToDebugger(info *command.Info, args [][]byte, err reply.Error) bool {
	if !s.Debugger.Started() {
		if err != "" || !saga.IsEval(info) {
			return false
		}
		switch s.last = info; {
		case info.Flags&command.BySHA != 0:
			s.reject(info, errDebugBySHA)
			return true
		case s.tx.queue != nil:
			s.reject(info, errDebugInMulti)
			return true
		}
	}
	s.router.UnlockShard()
	s.Debugger.Handle(s, &LocalCall{Cmd: s.last, Args: args, Out: &s.Conn.W, DB: &s.DB})
	return true
}

// Submitter returns a function that runs a call as a message-driven saga on the client's behalf, with the permissions
// that the client has now. The function may be called from any goroutine while the client is paused. It calls done
// once, when the reply is in call.Out.
func (s *Session) Submitter() func(call *saga.Call, done func()) {
	var template saga.Call
	s.prepareCall(&template, nil)
	return func(call *saga.Call, done func()) {
		if s.Server.Lease.Fenced() {
			call.Out.Error(admission.ErrFenced)
			done()
			return
		}
		call.Now, call.Client, call.NodeScope, call.Policy =
			s.Server.Clock.UnixMilli(), template.Client, template.NodeScope, template.Policy
		call.Local, call.Sender, call.Post, call.Seed = s, template.Sender, s.poster.PostAlways, template.Seed
		s.Server.Sagas.Submit(nil, call, done)
	}
}
