package saga

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Batch is a list of calls from several clients that one saga executes as if they ran in sequence. A Batch can be
// reused.
type Batch struct {
	Calls []Call // all of one kind; see CanBatch, CanInterleave, CanRepeat and ScriptKeys
	// Ends holds the end offset of each call's reply within the saga's reply, or RunSeparately.
	Ends []int
	// Hot means that the calls are known to conflict, so that they would not finish sooner as separate sagas.
	Hot bool
	// Delegated must be set if one of the calls has a Delegation.
	Delegated bool
	// FollowsUp must be set if Env.FollowsUp is true for one of the calls.
	FollowsUp bool
	counted   int // the number of scripts whose commands have been counted in the statistics

	interleave  bool // The calls run programs instead of plans.
	interleaved []interleavedCall

	heads        reply.Writer // what each plan wrote before its steps ran, or the step replies of interleaved calls
	parts        []batchPart
	steps        []Step
	stepScratch  []Step
	needsReplies bool // Some plan needs the replies to its steps.
}

// batchPart is one call in a batch of plans.
type batchPart struct {
	plan  *Plan // nil if the call has already replied
	head  int   // its end offset in Batch.heads
	steps int   // its end offset in Batch.steps
}

const (
	batchName  = "~batch"
	repeatName = "~repeat"
)

var batchCommands = []Command{
	{Spec: &batchSpec, Plan: &Plan{Fits: isPlanBatch, Steps: batchSteps, Reply: batchReplies}, Run: runBatch},
	{Spec: &repeatSpec, Run: runRepeated},
	{Spec: &scriptsSpec, Run: runScripts, Workspace: true},
}

var repeatSpec = command.Spec{
	Name:   repeatName,
	Number: 330,
	Group:  command.GroupTransactions,
	Arity:  -1,
	Flags:  command.Internal,
	Route:  command.RouteSaga,
}

var batchSpec = command.Spec{
	Name:   batchName,
	Number: 281,
	Group:  command.GroupTransactions,
	Arity:  -1,
	Flags:  command.Internal,
	Route:  command.RouteSaga,
}

// isPlanBatch reports whether the calls of a batch run as plans, in a single round.
func isPlanBatch(call *Call) bool { return !call.Batch.interleave && !call.Batch.FollowsUp }

// runBatch is the program of any other batch.
func runBatch(t *Tx) {
	if t.Call.Batch.interleave {
		runInterleaved(t)
		return
	}
	steps := batchSteps(t)
	if steps != nil {
		t.Do(steps)
		runFollowUps(t, steps)
		batchReplies(t, steps)
	}
}

// Reset empties the batch and returns the call that will execute it. All calls in a batch must use the same database
// and RESP version.
func (b *Batch) Reset(e *Env, db int, now int64, out *reply.Writer) Call {
	b.Calls, b.counted = b.Calls[:0], 0
	b.interleave, b.Hot, b.Delegated, b.FollowsUp = false, false, false, false
	return Call{Cmd: e.registry.batchCmd, DB: db, Now: now, Out: out, Batch: b}
}

// SetInterleaved makes the batch interleave the programs of its calls. See CanInterleave.
func (b *Batch) SetInterleaved() { b.interleave = true }

// SetRepeated marks the batch as consisting of identical calls (see CanRepeat). call is the Call returned by Reset.
func (b *Batch) SetRepeated(e *Env, call *Call) { call.Cmd = e.registry.repeatCmd }

// CanRepeat reports whether the call can join a batch of identical calls.
func (e *Env) CanRepeat(call *Call) bool {
	return e.registry.commands[call.Cmd.ID].Repeat != nil && len(call.Queue) == 0 && call.Resumed == nil &&
		!call.hasClientState() && !bytes.Equal(call.Args[1], call.Args[2])
}

// runRepeated is the program of a batch of identical calls.
func runRepeated(t *Tx) {
	batch := t.Call.Batch
	batch.Ends = batch.Ends[:0]
	first := &batch.Calls[0]
	t.Args, t.Cmd = first.Args, first.Cmd
	repeat := t.env.registry.commands[first.Cmd.ID].Repeat
	repeat(t, len(batch.Calls), func() { batch.Ends = append(batch.Ends, len(t.Out.Buf)) })
}

// sharesLocks reports whether the call's program is read-only. For a batch it checks only the first call, because a
// batch never mixes calls that share locks with calls that do not.
func (e *Env) sharesLocks(call *Call) bool {
	if batch := call.Batch; batch != nil {
		call = &batch.Calls[0]
	}
	shares := e.registry.commands[call.Cmd.ID].SharesLocks
	return shares != nil && shares(call.Args)
}

// Release drops the references to the clients' calls in a finished batch.
func (b *Batch) Release() {
	for i := range b.Calls {
		queue := b.Calls[i].Queue
		clear(queue)
		b.Calls[i] = Call{Queue: queue[:0]}
	}
}

// Memory returns the approximate size of the batch's buffers in bytes.
func (b *Batch) Memory() int {
	n := cap(b.heads.Buf) + (cap(b.steps)+cap(b.stepScratch))*stepBytes
	for _, call := range b.interleaved[:cap(b.interleaved)] {
		if call.run != nil {
			n += cap(call.run.out.Buf) + cap(call.run.tx.scratch.Buf) + 8*cap(call.run.tx.index)
		}
	}
	return n
}

// stepBytes is the approximate size of a Step.
const stepBytes = 150

// CanBatch reports whether the call can join a batch of plans, and whether it is read-only.
func (e *Env) CanBatch(call *Call) (ok, readOnly bool) {
	if call.Cmd == e.registry.batchCmd || e.plan(call) == nil || call.hasClientState() {
		return false, false
	}
	if len(call.Queue) == 0 {
		return true, call.Cmd.Flags&command.ReadOnly != 0
	}
	writes := func(q Queued) bool { return q.Cmd.Flags&command.ReadOnly == 0 }
	return true, !slices.ContainsFunc(call.Queue, writes)
}

// batchSteps returns the steps of all calls in a batch.
func batchSteps(t *Tx) []Step {
	batch := t.Call.Batch
	batch.heads.Buf, batch.heads.Proto = batch.heads.Buf[:0], t.Out.Proto
	batch.steps, batch.parts, batch.needsReplies = batch.steps[:0], batch.parts[:0], false
	t.scratch.Proto = t.Out.Proto // The replies that plans parse are the same in both RESP versions.
	callTx := Tx{
		env: t.env, slots: t.slots, time: t.time, DB: t.DB, Out: &batch.heads,
		buffers: buffers{steps: batch.stepScratch},
	}
	for i := range batch.Calls {
		call := &batch.Calls[i]
		callTx.Args, callTx.Cmd, callTx.Call = call.Args, call.Cmd, call
		p := batchPart{plan: t.env.plan(call)}
		steps := p.plan.Steps(&callTx)
		if steps == nil {
			p.plan = nil
		} else if !p.plan.IgnoresReplies {
			batch.needsReplies = true
		}
		batch.steps = append(batch.steps, steps...)
		p.head, p.steps = len(batch.heads.Buf), len(batch.steps)
		batch.parts = append(batch.parts, p)
	}
	batch.stepScratch = callTx.steps
	if len(batch.steps) == 0 {
		batchReplies(t, nil)
		return nil
	}
	return batch.steps
}

// batchReplies writes the replies of a batch's calls in order.
func batchReplies(t *Tx, steps []Step) {
	batch := t.Call.Batch
	callTx := Tx{env: t.env, slots: t.slots, time: t.time, DB: t.DB, Out: t.Out}
	head, from := 0, 0
	batch.Ends = batch.Ends[:0]
	for i, p := range batch.parts {
		call, callSteps := &batch.Calls[i], steps[from:p.steps]
		t.Out.Raw(batch.heads.Buf[head:p.head])
		if p.plan != nil && p.plan.AppendReplies {
			for j := range callSteps {
				t.Out.Raw(callSteps[j].Reply)
			}
		}
		if p.plan != nil && p.plan.Reply != nil {
			callTx.Args, callTx.Cmd, callTx.Call = call.Args, call.Cmd, call
			p.plan.Reply(&callTx, callSteps)
		}
		head, from = p.head, p.steps
		batch.Ends = append(batch.Ends, len(t.Out.Buf))
	}
	t.Out.Errs += t.scratch.Errs
}
