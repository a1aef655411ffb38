package session

import (
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Debugger debugs the next script of a client that has said SCRIPT DEBUG. Its methods are called on the session's loop.
type Debugger interface {
	// Begun tells whether the script has begun. From then on all that the client says is for the debugger.
	Started() bool
	// Take takes the EVAL, or a command for the debugger.
	Handle(s *Session, r *LocalCall)
	// End tells that the client has gone.
	Close()
}

const (
	errDebugBySHA   reply.Error = "ERR Please use EVAL instead of EVALSHA for debugging"
	errDebugInMulti reply.Error = "ERR Scripts cannot be debugged inside MULTI"
)

// debugged gives a command to the session's debugger, and tells whether it was for that. info and err are what resolve has said.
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
	s.router.unlockShard()
	s.Debugger.Handle(s, &LocalCall{Cmd: s.last, Args: args, Out: &s.Conn.W, DB: &s.DB})
	return true
}

// Aside returns a function that carries out a call by messages for the client, with the rights that this has now. Any
// goroutine may call it while the client waits. done is called once, when the reply is in call.Out.
func (s *Session) Submitter() func(call *saga.Call, done func()) {
	var template saga.Call
	s.router.prepareCall(&template, nil)
	return func(call *saga.Call, done func()) {
		if s.Server.Fenced() {
			call.Out.Error(errFenced)
			done()
			return
		}
		call.Now, call.Client, call.NodeScope, call.Policy = time.Now().UnixMilli(), template.Client, template.NodeScope, template.Policy
		call.Local, call.Post = s, s.poster.postAlways
		s.Server.Sagas.Submit(nil, call, done)
	}
}
