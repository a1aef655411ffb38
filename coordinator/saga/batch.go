package saga

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Group is a list of calls of several clients that one saga carries out, as if one after the other.
// Its memory is used again.
type Batch struct {
	Calls []Call // all of one kind: see Groupable, Abreast, Repeats and ScriptKeys
	// Ends has the end of each call's reply in the saga's reply, or Apart.
	Ends []int

	interleave  bool // the calls have programs, not plans
	interleaved []interleavedCall

	heads       reply.Writer // what the calls have replied before their steps ran
	parts       []batchPart
	steps       []Step
	stepScratch []Step
}

// part is one call of a group.
type batchPart struct {
	plan  *Plan // nil: it has replied already
	head  int   // end of its part in heads
	steps int   // end of its part in steps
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

// planned tells whether the calls of a group have plans.
func isPlanBatch(call *Call) bool { return !call.Batch.interleave }

// Begin empties the group, and returns the call that will carry it out. All calls of a group
// have the same database and version of the protocol.
func (g *Batch) Reset(e *Env, db int, now int64, out *reply.Writer) Call {
	g.Calls, g.interleave = g.Calls[:0], false
	return Call{Cmd: e.batchCmd, DB: db, Now: now, Out: out, Batch: g}
}

// RunAbreast makes the group one of calls with programs, see registry.Abreast.
func (g *Batch) SetInterleaved() { g.interleave = true }

// Repeat makes the call that Begin has returned one that carries out calls with the same words, see Repeats.
func (g *Batch) SetRepeated(e *Env, call *Call) { call.Cmd = e.repeatCmd }

// Repeats tells whether the call may be in a group of calls with the same words.
func (r *registry) CanRepeat(call *Call) bool {
	return r.commands[call.Cmd.ID].Repeat != nil && len(call.Queue) == 0 && !call.Resumed && !call.hasClientState() &&
		!bytes.Equal(call.Args[1], call.Args[2])
}

// repeated carries out a group of calls with the same words.
func runRepeated(t *Tx) {
	g := t.Call.Batch
	g.Ends = g.Ends[:0]
	first := &g.Calls[0]
	t.Args, t.Cmd = first.Args, first.Cmd
	t.env.commands[first.Cmd.ID].Repeat(t, len(g.Calls), func() { g.Ends = append(g.Ends, len(t.Out.Buf)) })
}

// sharing tells whether the program of a call only reads keys. All calls of a group are alike in that.
func (r *registry) sharesLocks(call *Call) bool {
	if g := call.Batch; g != nil {
		call = &g.Calls[0]
	}
	shares := r.commands[call.Cmd.ID].SharesLocks
	return shares != nil && shares(call.Args)
}

// Release releases the clients' calls of a finished group.
func (g *Batch) Release() {
	for i := range g.Calls {
		queue := g.Calls[i].Queue
		clear(queue)
		g.Calls[i] = Call{Queue: queue[:0]}
	}
}

// Memory returns about how many bytes the group's buffers have.
func (g *Batch) Memory() int {
	n := cap(g.heads.Buf) + (cap(g.steps)+cap(g.stepScratch))*stepBytes
	for _, p := range g.interleaved[:cap(g.interleaved)] {
		if p.run != nil {
			n += cap(p.run.out.Buf) + cap(p.run.tx.scratch.Buf) + 8*cap(p.run.tx.index)
		}
	}
	return n
}

// stepBytes is about the size of a step.
const stepBytes = 100

// Groupable tells whether a call may be a part of a group, and whether it only reads.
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

// grouped returns the steps of all calls of a group.
func batchSteps(t *Tx) []Step {
	g := t.Call.Batch
	g.heads.Buf, g.heads.Proto = g.heads.Buf[:0], t.Out.Proto
	g.steps, g.parts = g.steps[:0], g.parts[:0]
	t.scratch.Proto = t.Out.Proto // the part that is read is the same in both protocols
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

// together writes the replies of a group's calls, one after the other.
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
