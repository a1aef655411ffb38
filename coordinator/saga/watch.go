package saga

import "github.com/troupedb/troupe/shard/command"

// Internal commands, prefixed with ~, that only the gateway calls.
const (
	ExecName  = command.ExecName
	WatchName = command.WatchName
)

var watchCommands = []Command{{Spec: &watchKeysSpec, Run: watchKeys}}

var watchKeysSpec = command.Spec{
	Name:   WatchName,
	Number: 312,
	Group:  command.GroupTransactions,
	Arity:  -2,
	Flags:  command.Internal,
	Keys: []command.KeySpec{
		{Access: command.RO, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 1}},
	},
	Route: command.RouteSaga,
}

// watchKeys replies with the versions of the keys, all read at one point in time.
func watchKeys(t *Tx) {
	steps := t.Steps(len(t.Args) - 1)
	watch := t.Find("~watch")
	for i := range steps {
		steps[i] = Step{Cmd: watch, Args: t.StepArgs(t.Args[0], t.Args[i+1]), Key: 1}
	}
	t.Out.Array(len(steps))
	t.DoAndReply(steps)
}
