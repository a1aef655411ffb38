package saga

import (
	"iter"

	"github.com/troupedb/troupe/actors/timeslice"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/reply"
)

// run is one execution of a plan or a program, and implements executor. A program runs as a coroutine. Each call to
// next resumes the run until it finishes, needs steps to be run, or needs localCall to be run. The coordinator does
// that work and calls next again.
type run struct {
	plan          *Plan // nil for a coroutine
	tx            Tx
	topo          *topology.Topology // the topology with which a coroutine's steps are routed
	call          Call               // a coroutine's copy of the call, whose Block only records its argument
	out           reply.Writer
	blocked       *Blocked
	onEventLoop   bool
	finished      bool   // It has returned or has been stopped.
	escalated     bool   // The run was stopped because it would take too long on this goroutine.
	undo          bool   // All of its changes must be rolled back. See Proxy.Undo.
	irreversible  bool   // It has sent data to another server. See Tx.Dial.
	finalSteps    []Step // steps that the shards run when they prepare; see Tx.DoAtPrepare
	finalHasReply bool   // The final step's reply completes out. See Tx.DoLast.

	useWorkspace bool // The program is a script that may use a workspace.
	independent  bool // The run is a batch of scripts that mostly have no keys in common.
	loading      bool // Its round only copies keys into the workspace, and so does not need the call's time.
	workspace    *workspace
	memory       *scriptMemory // belongs to the coordinator
	used         usedKeys      // the keys of earlier attempts, which a restart has locked first
	rehearsal    rehearsal
	readahead    readahead
	diverged     bool // It was stopped and must run again without a workspace.

	outdatedRounds int // the rounds that have completed since its time was found outdated; see mayRunOn

	undoPoint      undoPoint // that of the coordinator
	needsUndoPoint bool      // It was stopped by Tx.NoteFlush.

	tooLarge    bool        // It was stopped because it exceeded the reply limit.
	needsClient bool        // It was stopped by Mode.ReturnIfDelegated.
	limitError  reply.Error // the argument of Tx.AbortAtLimit, if it was called

	steps     []Step        // the steps that the run is waiting for
	dest      *reply.Writer // receives their replies
	localCall func()        // a function to be run on the client connection's goroutine

	coroutine
}

// coroutine suspends and resumes a program.
type coroutine struct {
	interleaved bool // It is part of an interleaved batch. See runInterleaved.
	yield       func(struct{}) bool
	resume      func() (struct{}, bool) // returns false once the program has finished
	cancel      func()
}

// abandoned is the panic value that unwinds a program that is being stopped.
type abandoned struct{}

// newRun returns a run of the call's program, which starts when run.next is first called. On an event loop, a slow run
// escalates instead of blocking the loop.
func (e *Env) newRun(call *Call, slots *topology.Slots, onEventLoop, withWorkspace bool) *run {
	r := &run{}
	e.resetRun(r, call, slots, onEventLoop, withWorkspace)
	return r
}

// resetRun initializes r as a run of the call's program, reusing its buffers. r must be new or have finished.
func (e *Env) resetRun(r *run, call *Call, slots *topology.Slots, onEventLoop, withWorkspace bool) {
	*r = run{
		call: *call, out: reply.Writer{Proto: call.Out.Proto, Buf: r.out.Buf[:0]}, onEventLoop: onEventLoop,
		useWorkspace: withWorkspace,
		tx: Tx{
			buffers: buffers{scratch: reply.Writer{Proto: reply.RESP2, Buf: r.tx.scratch.Buf[:0]},
				steps: r.tx.steps[:0], index: r.tx.index},
		},
	}
	if call.Block != nil {
		r.call.Block = func(b *Blocked) { r.blocked = b }
	}
	r.tx = Tx{
		Args: call.Args, Cmd: call.Cmd, DB: call.DB, Out: &r.out, Call: &r.call,
		env: e, slots: slots, exec: r, buffers: r.tx.buffers, random: *rng.New(call.Seed),
	}
	r.tx.LimitReply(&r.out)
	r.resume, r.cancel = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			switch p := recover().(type) {
			case nil, abandoned:
			case escalate:
				r.escalated = true
			case tooLarge:
				r.tooLarge = true
			case overLimit:
				r.limitError = p.reason
			case needsClient:
				r.needsClient, r.escalated = call.Batch == nil, call.Batch != nil
			case needsUndoPoint:
				r.needsUndoPoint = true
			case diverged:
				r.diverged = true
			default:
				panic(p)
			}
		}()
		defer r.tx.releaseMemory()
		defer r.closeWorkspace()
		r.yield = yield
		if program := e.registry.programs[call.Cmd.ID]; withWorkspace {
			growStack(0)
			r.runInWorkspace(program)
		} else {
			program(&r.tx)
		}
		checkLimit(&r.out)
		r.deferPendingWrites()
	})
}

// resetForPlan makes r a run of a plan, reusing its buffers.
func (r *run) resetForPlan(e *Env, call *Call, slots *topology.Slots, plan *Plan) {
	r.plan, r.steps, r.dest, r.finished = plan, nil, nil, false
	r.out = reply.Writer{Proto: call.Out.Proto, Buf: r.out.Buf[:0]}
	r.tx = Tx{
		Args: call.Args, Cmd: call.Cmd, DB: call.DB, Out: &r.out, Call: call,
		env: e, slots: slots, buffers: buffers{
			scratch: reply.Writer{Proto: reply.RESP2, Buf: r.tx.scratch.Buf[:0]}, steps: r.tx.steps[:0],
		},
	}
	r.tx.LimitReply(&r.out)
}

// next resumes the run. It returns false once the run has finished.
func (r *run) next() (more bool) {
	r.tx.setWaiting(false)
	if r.plan == nil {
		_, more = r.resume()
	} else {
		more = r.nextOfPlan()
	}
	r.finished = !more
	return more
}

// nextOfPlan computes a plan's steps when it is first called, and writes the reply when it is called again.
func (r *run) nextOfPlan() (more bool) {
	if r.steps == nil {
		r.steps = r.plan.Steps(&r.tx)
		switch batch := r.tx.Call.Batch; {
		case r.plan.AppendReplies:
			r.dest = &r.out
		case !r.plan.IgnoresReplies && (batch == nil || batch.needsReplies):
			r.dest = &r.tx.scratch
		}
		return len(r.steps) > 0
	}
	if r.dest == &r.tx.scratch {
		r.tx.setReplies(r.steps)
	}
	if r.plan.Reply != nil {
		r.plan.Reply(&r.tx, r.steps)
	}
	return false
}

// pause records that an unfinished run has to wait for other nodes, for locks or for a local call.
func (r *run) pause() {
	if !r.finished {
		r.tx.setWaiting(true)
		r.tx.timeSlice = timeslice.Slice{}
	}
}

// stop unwinds an unfinished run.
func (r *run) stop() {
	r.finished = true
	if r.plan == nil {
		r.cancel()
	}
}

// await suspends the program until the coordinator has run the pending steps or local call.
func (r *run) await() {
	switch {
	case r.rehearsal.active:
		r.localCall = nil
		panic(cannotRehearse{})
	case r.useWorkspace && r.mustSplit():
		panic(escalate{})
	}
	if !r.yield(struct{}{}) {
		panic(abandoned{})
	}
	if r.useWorkspace {
		r.rehearsal.noteRound(r.steps, r.tx.time)
	}
	r.steps, r.dest, r.localCall = nil, nil, nil
}

// do implements executor. The coordinator fills in the replies.
func (r *run) do(t *Tx, steps []Step, w *reply.Writer) {
	checkLimit(t.Out)
	if r.rehearsal.active {
		r.rehearse(t, steps, w)
	} else if len(steps) > 0 && !(r.useWorkspace && r.tryInWorkspace(t, steps, w)) {
		r.runAtShards(t, steps, w)
	}
	checkLimit(w)
	r.accountForOutput()
}

// lockedShards implements executor.
func (r *run) lockedShards(*Tx) []shard.View { return nil }

// runLocal implements executor.
func (r *run) runLocal(t *Tx, cmd *command.Info, args [][]byte) {
	checkLimit(t.Out)
	if t.Call.Delegation != nil || t.scripted && cmd.Flags&command.Sessionless != 0 {
		t.Call.Local.RunLocal(cmd, args, &t.DB, t.Out, t)
		return
	}
	r.localCall = func() { r.call.Local.RunLocal(cmd, args, &t.DB, t.Out, t) }
	r.await()
}

// growStack grows a new goroutine's stack to the size that a script needs, in one step. Growing it gradually inside the
// interpreter, where every frame has to be adjusted, took about 8% of the CPU time of a cross-node EVAL.
//
//go:noinline
func growStack(i int) byte {
	var frame [10 << 10]byte
	return frame[i]
}
