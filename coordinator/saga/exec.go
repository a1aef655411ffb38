package saga

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
)

var transactionCommands = []Command{
	{Spec: &execSpec, Run: runExec, Plan: &Plan{Fits: isSimpleExec, Steps: queuedSteps, AppendReplies: true}},
}

// execSpec describes the internal command through which the gateway executes a connection's queued commands. The
// gateway defines the spec of the client-facing EXEC command.
var execSpec = command.Spec{
	Name:   ExecName,
	Number: 274,
	Group:  command.GroupTransactions,
	Arity:  -1,
	Flags:  command.Internal,
	Route:  command.RouteSaga,
}

// runExec runs the queued commands of a transaction if none of its watched keys has changed. As in Redis, a command
// that fails replies with its error and the others still run. A SELECT applies to the commands after it and remains in
// effect after EXEC.
func runExec(t *Tx) {
	if !watchesUnchanged(t, t.Call.Watches) {
		t.Out.NullArray()
		return
	}
	defer t.UseFunctions(nil)
	selected := t.DB
	t.Out.Array(len(t.Call.Queue))
	for queue := t.Call.Queue; len(queue) > 0; {
		steps := leadingSingleKeySteps(t, queue)
		if len(steps) > 0 {
			t.DoAndReply(steps)
		} else {
			t.Run(queue[0].Cmd, queue[0].Args)
		}
		queue = queue[max(len(steps), 1):]
	}
	if db := t.DB; db != selected && t.Call.OnSelect != nil {
		t.Defer(func() { t.Call.OnSelect(db) })
	}
}

// leadingSingleKeySteps returns the steps for the single-key commands at the start of a queue. They can all run in one
// round.
func leadingSingleKeySteps(t *Tx, queue []Queued) []Step {
	t.steps = t.steps[:0]
	for i := range queue {
		cmd, args := queue[i].Cmd, queue[i].Args
		if cmd.Flags&command.Write != 0 { // Only writes are converted, because CLIENT TRACKING ignores internal reads.
			cmd = t.env.SingleKeyCommand(cmd, len(args))
		}
		if cmd.Route != command.RouteSingle || cmd.KeyPos <= 0 {
			break
		}
		t.steps = append(t.steps, Step{Cmd: cmd, Args: args, Key: cmd.KeyPos})
	}
	return t.steps
}

// isSimpleExec reports whether a transaction has only single-key commands and no watches.
func isSimpleExec(call *Call) bool {
	return len(call.Watches) == 0 && !slices.ContainsFunc(call.Queue, func(q Queued) bool {
		return q.Cmd.Route != command.RouteSingle || q.Cmd.KeyPos <= 0
	})
}

// queuedSteps returns the steps of a simple transaction. They can all be sent at once, because none depends on a step
// on another shard.
func queuedSteps(t *Tx) []Step {
	t.Out.Array(len(t.Call.Queue))
	steps := t.Steps(len(t.Call.Queue))
	for i := range steps {
		q := &t.Call.Queue[i]
		steps[i].Cmd, steps[i].Args, steps[i].Key = q.Cmd, q.Args, q.Cmd.KeyPos
	}
	return steps
}

// watchesUnchanged reports whether every watched key is unchanged since its WATCH.
func watchesUnchanged(t *Tx, watches []Watch) bool {
	if len(watches) == 0 {
		return true
	}
	if watches[0].KeyPatterns != t.slots.KeyPatterns().Generation() { // The first watch is the oldest.
		return false
	}
	selected := t.DB
	defer func() { t.DB = selected }()
	cmd := t.Find("~unchanged")
	for len(watches) > 0 {
		// Steps run in one database at a time.
		t.DB = watches[0].DB
		n := 1
		for n < len(watches) && watches[n].DB == t.DB {
			n++
		}
		steps := t.Steps(n)
		for i := range steps {
			w := &watches[i]
			steps[i] = Step{Cmd: cmd, Args: t.StepArgs(nil, w.Key, num.AppendInt(nil, w.Version)), Key: 1}
		}
		t.Do(steps)
		if SumReplies(steps) < int64(n) {
			return false
		}
		watches = watches[n:]
	}
	return true
}
