package saga

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/rng"
)

// Scripts that declare their keys can be batched. One round loads the keys of all scripts into one workspace, the
// scripts run there in sequence, and the final round carries all of their writes. The scripts may therefore share
// keys and come from the same client. If a script needs anything outside the workspace, the batch ends without any
// effect and each script runs individually.

const scriptsName = "~scripts"

var scriptsSpec = command.Spec{
	Name:   scriptsName,
	Number: 600,
	Group:  command.GroupTransactions,
	Arity:  -1,
	Flags:  command.Internal,
	Route:  command.RouteSaga,
}

// ScriptKeys returns the number of keys that a call declares, or 0 if the call cannot join a batch of scripts.
func (e *Env) ScriptKeys(call *Call) int {
	if !e.registry.commands[call.Cmd.ID].Workspace || call.hasClientState() {
		return 0
	}
	return len(declaredKeys(call))
}

// SetScripts marks the batch as consisting of scripts (see ScriptKeys). call is the Call returned by Reset.
func (b *Batch) SetScripts(e *Env, call *Call) { call.Cmd = e.Table.Named(scriptsName) }

// runScripts is the program of a batch of scripts. If a script stops the batch, Batch.Ends holds only the replies of
// the scripts before it.
func runScripts(t *Tx) {
	outer := t.Call
	batch := outer.Batch
	batch.Ends = batch.Ends[:0]
	t.exec.(*run).confined = true
	for i := range batch.Calls {
		call := &batch.Calls[i]
		t.Call, t.Cmd, t.Args, t.random = call, call.Cmd, call.Args, *rng.New(call.Seed)
		t.env.registry.programs[call.Cmd.ID](t)
		if len(t.deferred) > 0 { // Deferred functions need the client's connection.
			panic(escalate{})
		}
		batch.Ends = append(batch.Ends, len(t.Out.Buf))
	}
	t.Call, t.Cmd, t.Args = outer, outer.Cmd, nil
}
