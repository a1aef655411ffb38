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

	interleave  bool // The calls run programs instead of plans.
	interleaved []interleavedCall

	heads       reply.Writer // the part of each call's reply that was written before its steps ran
	parts       []batchPart
	steps       []Step
	stepScratch []Step
}

// batchPart is one call in a batch of plans.
type batchPart struct {
	plan  *Plan // nil if the call has already replied
	head  int   // its end offset in Batch.heads
	steps int   // its end offset in Batch.steps
}

const (
	batchName  = "~group"
	repeatName = "~repeat"
)

var batchCommands = []Command{
	{Spec: &batchSpec, Plan: &Plan{Fits: isPlanBatch, Steps: batchSteps, Reply: batchReplies}, Run: runInterleaved},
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

// isPlanBatch reports whether the calls of a batch run as plans.
func isPlanBatch(call *Call) bool { return !call.Batch.interleave }

// Reset empties the batch and returns the call that will execute it. All calls in a batch must use the same database
// and RESP version.
func (g *Batch) Reset(e *Env, db int, now int64, out *reply.Writer) Call {
	g.Calls, g.interleave = g.Calls[:0], false
	return Call{Cmd: e.batchCmd, DB: db, Now: now, Out: out, Batch: g}
}

// SetInterleaved makes the batch interleave the programs of its calls. See CanInterleave.
func (g *Batch) SetInterleaved() { g.interleave = true }

// SetRepeated makes the call that Reset returned execute a batch of identical calls. See CanRepeat.
func (g *Batch) SetRepeated(e *Env, call *Call) { call.Cmd = e.repeatCmd }

// CanRepeat reports whether the call can join a batch of identical calls.
func (r *registry) CanRepeat(call *Call) bool {
	return r.commands[call.Cmd.ID].Repeat != nil && len(call.Queue) == 0 && !call.Resumed && !call.hasClientState() &&
		!bytes.Equal(call.Args[1], call.Args[2])
}

// runRepeated is the program of a batch of identical calls.
func runRepeated(t *Tx) {
	g := t.Call.Batch
	g.Ends = g.Ends[:0]
	first := &g.Calls[0]
	t.Args, t.Cmd = first.Args, first.Cmd
	t.env.commands[first.Cmd.ID].Repeat(t, len(g.Calls), func() { g.Ends = append(g.Ends, len(t.Out.Buf)) })
}

// sharesLocks reports whether the call's program is read-only. All calls in a batch are alike in this respect.
func (r *registry) sharesLocks(call *Call) bool {
	if g := call.Batch; g != nil {
		call = &g.Calls[0]
	}
	shares := r.commands[call.Cmd.ID].SharesLocks
	return shares != nil && shares(call.Args)
}

// Release drops the references to the clients' calls in a finished batch.
func (g *Batch) Release() {
	for i := range g.Calls {
		queue := g.Calls[i].Queue
		clear(queue)
		g.Calls[i] = Call{Queue: queue[:0]}
	}
}

// Memory returns the approximate size of the batch's buffers in bytes.
func (g *Batch) Memory() int {
	n := cap(g.heads.Buf) + (cap(g.steps)+cap(g.stepScratch))*stepBytes
	for _, p := range g.interleaved[:cap(g.interleaved)] {
		if p.run != nil {
			n += cap(p.run.out.Buf) + cap(p.run.tx.scratch.Buf) + 8*cap(p.run.tx.index)
		}
	}
	return n
}

// stepBytes is the approximate size of a Step.
const stepBytes = 100

// CanBatch reports whether the call can join a batch of plans, and whether it is read-only.
func (e *Env) CanBatch(call *Call) (ok, reads bool) {
	if call.Cmd == e.batchCmd || e.plan(call) == nil || call.hasClientState() {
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
	g := t.Call.Batch
	g.heads.Buf, g.heads.Proto = g.heads.Buf[:0], t.Out.Proto
	g.steps, g.parts = g.steps[:0], g.parts[:0]
	t.scratch.Proto = t.Out.Proto // The replies that plans parse are the same in both RESP versions.
	one := Tx{env: t.env, DB: t.DB, Now: t.Now, Out: &g.heads, buffers: buffers{steps: g.stepScratch}}
	for i := range g.Calls {
		call := &g.Calls[i]
		one.Args, one.Cmd, one.Call = call.Args, call.Cmd, call
		p := batchPart{plan: t.env.plan(call)}
		steps := p.plan.Steps(&one)
		if steps == nil {
			p.plan = nil
		}
		g.steps = append(g.steps, steps...)
		p.head, p.steps = len(g.heads.Buf), len(g.steps)
		g.parts = append(g.parts, p)
	}
	g.stepScratch = one.steps
	if len(g.steps) == 0 {
		batchReplies(t, nil)
		return nil
	}
	return g.steps
}

// batchReplies writes the replies of a batch's calls in order.
func batchReplies(t *Tx, steps []Step) {
	g := t.Call.Batch
	one := Tx{env: t.env, DB: t.DB, Now: t.Now, Out: t.Out}
	head, from := 0, 0
	g.Ends = g.Ends[:0]
	for i, p := range g.parts {
		call, own := &g.Calls[i], steps[from:p.steps]
		t.Out.Raw(g.heads.Buf[head:p.head])
		if p.plan != nil && p.plan.AppendReplies {
			for j := range own {
				t.Out.Raw(own[j].Reply)
			}
		}
		if p.plan != nil && p.plan.Reply != nil {
			one.Args, one.Cmd, one.Call = call.Args, call.Cmd, call
			p.plan.Reply(&one, own)
		}
		head, from = p.head, p.steps
		g.Ends = append(g.Ends, len(t.Out.Buf))
	}
	t.Out.Errs += t.scratch.Errs
}
