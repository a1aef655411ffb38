package saga

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/rng"
)

// A batch of scripts fetches the keys of all of them into one workspace. The scripts run there in sequence, and the
// final round carries all of their writes. They may therefore share keys and come from the same client.

// maxIndependentRounds is how many rounds a batch of independent scripts may take for commands that cannot run in its
// workspace. It takes them one after another, whereas separate sagas would take them at the same time.
const maxIndependentRounds = 2

// maxBatchDeferredBytes limits the messages that a batch keeps until it commits.
const maxBatchDeferredBytes = 1 << 20

const scriptsName = "~scripts"

var scriptsSpec = command.Spec{
	Name:   scriptsName,
	Number: 600,
	Group:  command.GroupTransactions,
	Arity:  -1,
	Flags:  command.Internal,
	Route:  command.RouteSaga,
}

// ScriptKeys reports whether a call can join a batch of scripts, and returns the number of keys that it declares.
func (e *Env) ScriptKeys(call *Call) (n int, ok bool) {
	if !e.registry.commands[call.Cmd.ID].Workspace || call.hasClientState() {
		return 0, false
	}
	names, ok := declaredKeys(call)
	return len(names), ok
}

// SetScripts marks the batch as consisting of scripts (see ScriptKeys). call is the Call returned by Reset.
func (b *Batch) SetScripts(e *Env, call *Call) { call.Cmd = e.Table.Named(scriptsName) }

// runScripts is the program of a batch of scripts. If a script stops the batch, Batch.Ends holds only the replies of
// the scripts before it.
func runScripts(t *Tx) {
	outer, r := t.Call, t.exec.(*run)
	batch := outer.Batch
	batch.Ends = batch.Ends[:0]
	for i := 0; i < len(batch.Calls) && !(r.rehearsal.active && r.rehearsal.exhausted); i++ {
		call := &batch.Calls[i]
		t.Call, t.Cmd, t.Args, t.DB, t.random = call, call.Cmd, call.Args, call.DB, *rng.New(call.Seed)
		r.runOrRehearse(t.env.registry.programs[call.Cmd.ID])
		if t.deferredBytes > maxBatchDeferredBytes {
			panic(escalate{})
		}
		batch.Ends = append(batch.Ends, len(t.Out.Buf))
	}
	t.Call, t.Cmd, t.Args = outer, outer.Cmd, nil
}

// mustSplit reports whether the run is a batch whose current script should run by itself, because of the round or the
// local call that it is about to wait for.
func (r *run) mustSplit() bool {
	if r.call.Batch == nil || r.tx.Call == &r.call { // No script is running while the batch fetches its keys.
		return false
	}
	return r.localCall != nil || r.independent && r.rehearsal.rounds >= maxIndependentRounds ||
		slices.ContainsFunc(r.steps, func(s Step) bool { return !s.isSingleKey(&r.tx) })
}

// countsScript reports whether the commands of the script that has just ended belong in the statistics.
func (r *run) countsScript() bool {
	batch := r.call.Batch
	switch {
	case r.rehearsal.active, r.tx.time.isOutdated(), batch != nil && len(batch.Ends) < batch.counted:
		return false
	case batch != nil:
		batch.counted = len(batch.Ends) + 1
	}
	return true
}
