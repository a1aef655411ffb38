package saga

import (
	"iter"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// run is one run of a plan, or of a program as a coroutine. It is an executor. next runs it
// until it wants something, which is then in steps or ask. The coordinator provides that and
// calls next again.
type run struct {
	plan          *Plan // nil: it is a coroutine
	tx            Tx
	call          Call // of a coroutine, with Block recording instead of blocking
	out           reply.Writer
	blocked       *Blocked
	onEventLoop   bool   // others wait for this goroutine
	escalated     bool   // it was stopped, as it takes too long for this goroutine
	undo          bool   // all that it has done is to be undone: see Proxy.Undo
	finalSteps    []Step // which the shards carry out when they prepare: see Tx.Finish
	finalHasReply bool   // to the final step is the end of out: see Tx.Last

	useWorkspace bool // the program may have a workspace: it is a script
	confined     bool // it is a group of scripts that have their keys: it stops if it wants anything more
	workspace    *workspace
	readahead    readahead
	diverged     bool // it was stopped, and is to run again without a workspace

	tooLarge bool // it was stopped because it exceeded the reply limit

	steps     []Step        // wanted, with
	dest      *reply.Writer // where the replies go
	localCall func()        // wanted: to be run where Call.Local lives

	coroutine
}

// coroutine runs a program until it wants something.
type coroutine struct {
	interleaved bool // it runs with others, see runAbreast
	yield       func(struct{}) bool
	resume      func() (struct{}, bool) // false: the program has ended
	cancel      func()
}

// abandoned unwinds a program that is to be stopped.
type abandoned struct{}

// start returns a run of a program, which begins with the first next. If it hurries, it
// stops rather than take long.
func (e *Env) newRun(call *Call, onEventLoop, withWorkspace bool) *run {
	r := &run{}
	e.resetRun(r, call, onEventLoop, withWorkspace)
	return r
}

// restart is start with the memory of a run that has ended.
func (e *Env) resetRun(r *run, call *Call, onEventLoop, withWorkspace bool) {
	*r = run{
		call: *call, out: reply.Writer{Proto: call.Out.Proto, Buf: r.out.Buf[:0]}, onEventLoop: onEventLoop, useWorkspace: withWorkspace,
		tx: Tx{buffers: buffers{scratch: reply.Writer{Proto: reply.RESP2, Buf: r.tx.scratch.Buf[:0]}, steps: r.tx.steps[:0], index: r.tx.index}},
	}
	if call.Block != nil {
		r.call.Block = func(b *Blocked) { r.blocked = b }
	}
	r.tx = Tx{
		Args: call.Args, Cmd: call.Cmd, DB: call.DB, Now: call.Now, Out: &r.out, Call: &r.call,
		env: e, exec: r, buffers: r.tx.buffers,
	}
	r.out.Limit(r.tx.ReplyLimit())
	r.resume, r.cancel = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			switch p := recover(); p {
			case nil, any(abandoned{}):
			case any(escalate{}):
				r.escalated = true
			case any(tooLarge{}):
				r.tooLarge = true
			case any(diverged{}):
				r.diverged = true
			default:
				panic(p)
			}
		}()
		defer r.endWorkspace()
		r.yield = yield
		if withWorkspace {
			growStack(0)
			r.loadDeclaredKeys()
		}
		e.programs[call.Cmd.ID](&r.tx)
		checkLimit(&r.out)
		r.deferPendingWrites()
	})
}

// begin makes r a run of a plan, with the memory of an earlier one.
func (r *run) resetForPlan(e *Env, call *Call, plan *Plan) {
	r.plan, r.steps, r.dest = plan, nil, nil
	r.out = reply.Writer{Proto: call.Out.Proto, Buf: r.out.Buf[:0]}
	r.tx = Tx{
		Args: call.Args, Cmd: call.Cmd, DB: call.DB, Now: call.Now, Out: &r.out, Call: call,
		env: e, buffers: buffers{scratch: reply.Writer{Proto: reply.RESP2, Buf: r.tx.scratch.Buf[:0]}, steps: r.tx.steps[:0]},
	}
	r.out.Limit(r.tx.ReplyLimit())
}

// next lets the run go on; false: it has ended.
func (r *run) next() (more bool) {
	if r.plan == nil {
		_, more = r.resume()
		return more
	}
	if r.dest == nil {
		r.steps, r.dest = r.plan.Steps(&r.tx), &r.tx.scratch
		if r.plan.AppendReplies {
			r.dest = &r.out
		}
		return len(r.steps) > 0
	}
	if !r.plan.AppendReplies {
		r.tx.setReplies(r.steps)
	}
	if r.plan.Reply != nil {
		r.plan.Reply(&r.tx, r.steps)
	}
	return false
}

// stop ends a run before its end.
func (r *run) stop() {
	if r.plan == nil {
		r.cancel()
	}
}

// want waits until the coordinator has provided what r wants.
func (r *run) await() {
	if r.confined {
		panic(escalate{})
	}
	if !r.yield(struct{}{}) {
		panic(abandoned{})
	}
	r.steps, r.dest, r.localCall = nil, nil, nil
}

// do implements executor. The coordinator fills in the replies.
func (r *run) do(t *Tx, steps []Step, w *reply.Writer) {
	checkLimit(t.Out)
	if len(steps) > 0 && !(r.useWorkspace && r.tryInWorkspace(t, steps, w)) {
		r.runAtShards(t, steps, w)
	}
	checkLimit(w)
}

// held implements executor.
func (r *run) lockedShards(*Tx) []*shard.Handle { return nil }

// local implements executor.
func (r *run) runLocal(t *Tx, cmd *command.Info, args [][]byte) {
	checkLimit(t.Out)
	if t.scripted && cmd.Flags&command.Sessionless != 0 {
		t.Call.Local.RunLocal(cmd, args, &t.DB, t.Out, t)
		return
	}
	r.localCall = func() { r.call.Local.RunLocal(cmd, args, &t.DB, t.Out, t) }
	r.await()
}

// growStack gives a new goroutine the stack that a script needs. To let it grow step by step inside the interpreter, where each
// frame has to be adjusted, took a twelfth of the CPU of EVAL over nodes.
//
//go:noinline
func growStack(i int) byte {
	var frame [10 << 10]byte
	return frame[i]
}
