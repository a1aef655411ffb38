package saga

import "github.com/troupedb/troupe/shard/command"

// Scripts that declare their keys form groups too. One round brings the keys of all into one workspace, the scripts run
// there one after the other, and the order to prepare takes all their writes. So they may use the same keys, and be one
// client's. A script that needs more than that ends the group, which has done nothing then, and each runs by itself.

const scriptsName = "~scripts"

var scriptsSpec = command.Spec{
	Name:   scriptsName,
	Number: 600,
	Group:  command.GroupTransactions,
	Arity:  -1,
	Flags:  command.Internal,
	Route:  command.RouteSaga,
}

// ScriptKeys returns how many keys a call declares if it may be in a group of scripts, else 0.
func (r *registry) ScriptKeys(call *Call) int {
	if !r.commands[call.Cmd.ID].Workspace || call.hasClientState() {
		return 0
	}
	return len(declaredKeys(call))
}

// RunScripts makes the call that Begin has returned one that carries out scripts, see ScriptKeys.
func (g *Batch) SetScripts(e *Env, call *Call) { call.Cmd = e.byName[scriptsName] }

// runScripts carries out a group of scripts. If it is stopped, Group.Ends has the scripts before the one that was the cause.
func runScripts(t *Tx) {
	outer := t.Call
	g := outer.Batch
	g.Ends = g.Ends[:0]
	t.exec.(*run).confined = true
	for i := range g.Calls {
		call := &g.Calls[i]
		t.Call, t.Cmd, t.Args = call, call.Cmd, call.Args
		if t.env.programs[call.Cmd.ID](t); len(t.deferred) > 0 { // which needs its client's connection
			panic(escalate{})
		}
		g.Ends = append(g.Ends, len(t.Out.Buf))
	}
	t.Call, t.Cmd, t.Args = outer, outer.Cmd, nil
}
