package saga

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
)

var transactionCommands = []Command{
	{Spec: &execSpec, Run: runExec, Plan: &Plan{Fits: isSimpleExec, Steps: queuedSteps, AppendReplies: true}},
}

// execRow is the command that a gateway calls for EXEC, with the connection's queue. EXEC's own row
// is the gateway's.
var execSpec = command.Spec{
	Name:   ExecName,
	Number: 274,
	Group:  command.GroupTransactions,
	Arity:  -1,
	Flags:  command.Internal,
	Route:  command.RouteSaga,
}

// transaction runs the queue of its call, if nothing that the call watches has changed.
// If a command fails, its reply is the error and the others run, as in Redis. A SELECT among them
// holds for the commands after it, and after EXEC.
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

// singles returns the steps for the commands on one key each with which a queue begins. They take one round together.
func leadingSingleKeySteps(t *Tx, queue []Queued) []Step {
	t.steps = t.steps[:0]
	for i := range queue {
		cmd, args := queue[i].Cmd, queue[i].Args
		if cmd.Flags&command.Write != 0 { // a read as an internal step would not count for CLIENT TRACKING
			cmd = t.env.SingleKeyCommand(cmd, len(args))
		}
		if cmd.Route != command.RouteSingle || cmd.KeyPos <= 0 {
			break
		}
		t.steps = append(t.steps, Step{Cmd: cmd, Args: args, Key: cmd.KeyPos})
	}
	return t.steps
}

// plain tells whether a transaction has only commands on one key each, and watches nothing.
func isSimpleExec(call *Call) bool {
	return len(call.Watches) == 0 && !slices.ContainsFunc(call.Queue, func(q Queued) bool {
		return q.Cmd.Route != command.RouteSingle || q.Cmd.KeyPos <= 0
	})
}

// queued returns the commands of a plain transaction. They can all be sent at once, as none depends
// on one at another shard.
func queuedSteps(t *Tx) []Step {
	t.Out.Array(len(t.Call.Queue))
	steps := t.Steps(len(t.Call.Queue))
	for i := range steps {
		q := &t.Call.Queue[i]
		steps[i].Cmd, steps[i].Args, steps[i].Key = q.Cmd, q.Args, q.Cmd.KeyPos
	}
	return steps
}

// unchanged tells whether no watched key has changed since its WATCH.
func watchesUnchanged(t *Tx, watches []Watch) bool {
	if len(watches) == 0 {
		return true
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
			steps[i] = Step{Cmd: cmd, Args: [][]byte{nil, w.Key, num.AppendInt(nil, w.Version)}, Key: 1}
		}
		if t.Do(steps); SumReplies(steps) < int64(n) {
			return false
		}
		watches = watches[n:]
	}
	return true
}
