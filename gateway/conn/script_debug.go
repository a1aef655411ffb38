package conn

import (
	"errors"
	"sync/atomic"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/words"
)

const (
	errScriptDebugWord    reply.Error = "ERR Use SCRIPT DEBUG YES/SYNC/NO"
	errScriptDebugInMulti reply.Error = "ERR SCRIPT DEBUG must be called outside a pipeline"
)

func scriptDebug(s *session.Session, r *session.LocalCall) {
	switch {
	case r.Tx != nil:
		r.Out.Error(errScriptDebugInMulti)
	case is(r, 2, "no"):
		s.Debugger = nil
		r.Out.OK()
	case is(r, 2, "yes"), is(r, 2, "sync"):
		s.Debugger = &debugger{keeps: is(r, 2, "sync")}
		r.Out.OK()
	default:
		r.Out.Error(errScriptDebugWord)
	}
}

// debugger is the shell of the debugger for one script, which runs on a goroutine of its own. The client waits while that
// runs, and the goroutine while the client thinks.
type debugger struct {
	keeps bool           // what the script changes is kept: SYNC
	turns chan debugTurn // nil: the script has not begun
	gone  atomic.Bool    // the client has

	// These are the goroutine's.
	turn  debugTurn
	calls debuggedCalls
}

// debugTurn is a command of the client.
type debugTurn struct {
	args   []string
	submit func(*saga.Call, func()) // see session.Aside
	done   func(any)                // takes a debugReply
}

// debugReply is what the client gets for a command.
type debugReply struct {
	lines []string
	last  *reply.Writer // the script's own reply, nil: it has not ended
}

// Begun implements session.Debugger.
func (d *debugger) Begun() bool { return d.turns != nil }

// End implements session.Debugger.
func (d *debugger) End() {
	if !d.gone.Swap(true) && d.turns != nil {
		close(d.turns)
	}
}

// Take implements session.Debugger.
func (d *debugger) Take(s *session.Session, r *session.LocalCall) {
	s.Conn.EndOnHangup = true
	r.Later(s, func(done func(any)) {
		turn := debugTurn{submit: s.Submitter(), done: done}
		if d.turns == nil {
			d.turns, d.turn = make(chan debugTurn, 1), turn
			d.calls = debuggedCalls{debugger: d, env: s.Server.Env, db: s.DB, user: s.User}
			go d.run(&saga.Call{Cmd: r.Cmd, Args: words.Clone(r.Args), Out: &reply.Writer{Proto: r.Out.Proto}})
			return
		}
		for _, arg := range r.Args {
			turn.args = append(turn.args, string(arg))
		}
		d.turns <- turn
	}, func(r *session.LocalCall, v any) {
		response := v.(debugReply)
		r.Out.Array(len(response.lines))
		for _, line := range response.lines {
			r.Out.Simple(line)
		}
		if response.last != nil {
			r.Out.Raw(response.last.Buf)
			s.Conn.CloseAfterReply()
		}
	})
}

// errDebuggerGone ends a script whose client has gone.
var errDebuggerGone = errors.New("ERR the client has gone")

// run runs the script of an EVAL, and gives the client its reply.
func (d *debugger) run(eval *saga.Call) {
	c, out := &d.calls, eval.Out
	c.req = script.Request{Body: eval.Args[1], Caller: c, Kill: &d.gone}
	if why := saga.ParseScriptArgs(&c.req, eval.Cmd, eval.Args); why != "" {
		out.Error(why)
	} else if err := c.end(c.env.Scripts.Debug(&c.req, d, &c.log, out)); err != nil {
		out.Buf = out.Buf[:0]
		out.Error(reply.Error(err.Error()))
	}
	if d.turn.done != nil {
		d.turn.done(debugReply{append(c.log.Drain(), "<endsession>"), out})
	}
}

// Prompt implements script.Console.
func (d *debugger) Prompt(lines []string) []string {
	if !d.keeps {
		d.calls.undo()
	}
	d.turn.done(debugReply{lines: lines})
	var there bool
	if d.turn, there = <-d.turns; !there {
		panic(script.Abort{Reason: errDebuggerGone})
	}
	return d.turn.args
}
