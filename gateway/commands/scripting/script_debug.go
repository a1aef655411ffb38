package scripting

import (
	"errors"
	"math/rand/v2"
	"sync/atomic"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	errScriptDebugMode    reply.Error = "ERR Use SCRIPT DEBUG YES/SYNC/NO"
	errScriptDebugInMulti reply.Error = "ERR SCRIPT DEBUG must be called outside a pipeline"
)

func scriptDebug(s *session.Session, r *session.LocalCall) {
	switch {
	case r.Tx != nil:
		r.Out.Error(errScriptDebugInMulti)
	case handler.ArgIs(r, 2, "no"):
		s.Debugger = nil
		r.Out.OK()
	case handler.ArgIs(r, 2, "yes"), handler.ArgIs(r, 2, "sync"):
		s.Debugger = &debugger{syncMode: handler.ArgIs(r, 2, "sync")}
		r.Out.OK()
	default:
		r.Out.Error(errScriptDebugMode)
	}
}

// debugger drives the debugging session of one script, which runs on its own goroutine. The client and the script take
// turns: the client waits while the script runs, and a stopped script waits for the client's next command.
type debugger struct {
	syncMode     bool              // SYNC mode: the script's changes are committed
	requests     chan debugRequest // nil until the script has started
	disconnected atomic.Bool       // the client has disconnected

	// These fields belong to the script's goroutine.
	request  debugRequest
	executor debugExecutor
}

// debugRequest is a debugger command from the client.
type debugRequest struct {
	args   []string
	submit func(*saga.Call, func()) // see session.Session.Submitter
	done   func(any)                // receives a debugReply
}

// debugReply is the reply to a debugger command.
type debugReply struct {
	lines  []string
	result *reply.Writer // the script's reply, or nil if the script has not finished
}

// Started implements session.Debugger.
func (d *debugger) Started() bool { return d.requests != nil }

// Close implements session.Debugger.
func (d *debugger) Close() {
	if !d.disconnected.Swap(true) && d.requests != nil {
		close(d.requests)
	}
}

// Handle implements session.Debugger.
func (d *debugger) Handle(s *session.Session, r *session.LocalCall) {
	s.Conn.CloseOnHangup = true
	r.Async(s, func(done func(any)) {
		request := debugRequest{submit: s.Submitter(), done: done}
		if d.requests == nil {
			d.requests, d.request = make(chan debugRequest, 1), request
			d.executor = debugExecutor{debugger: d, srv: s.Server, db: s.DB, user: s.User}
			go d.run(&saga.Call{Cmd: r.Cmd, Args: argbuf.Clone(r.Args), Out: &reply.Writer{Proto: r.Out.Proto}})
			return
		}
		for _, arg := range r.Args {
			request.args = append(request.args, string(arg))
		}
		d.requests <- request
	}, func(r *session.LocalCall, v any) {
		response := v.(debugReply)
		r.Out.Array(len(response.lines))
		for _, line := range response.lines {
			r.Out.Simple(line)
		}
		if response.result != nil {
			r.Out.Raw(response.result.Buf)
			s.Conn.CloseAfterReply()
		}
	})
}

// errDebuggerDisconnected aborts a script whose client has disconnected.
var errDebuggerDisconnected = errors.New("ERR the client has disconnected")

// run executes the script of an EVAL command and sends its result to the client.
func (d *debugger) run(eval *saga.Call) {
	executor, out := &d.executor, eval.Out
	executor.req = script.Request{Body: eval.Args[1], Caller: executor, Kill: &d.disconnected, Seed: rand.Uint64()}
	if reason := saga.ParseScriptArgs(&executor.req, eval.Cmd, eval.Args); reason != "" {
		out.Error(reason)
	} else if err := executor.finish(executor.srv.Scripts.Debug(&executor.req, d, &executor.log, out)); err != nil {
		out.Buf = out.Buf[:0]
		out.Error(reply.Error(err.Error()))
	}
	if d.request.done != nil {
		d.request.done(debugReply{append(executor.log.Drain(), "<endsession>"), out})
	}
}

// Prompt implements script.Console.
func (d *debugger) Prompt(lines []string) []string {
	if !d.syncMode {
		d.executor.rollback()
	}
	d.request.done(debugReply{lines: lines})
	var open bool
	if d.request, open = <-d.requests; !open {
		panic(script.Abort{Reason: errDebuggerDisconnected})
	}
	return d.request.args
}
