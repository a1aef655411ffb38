package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

var tsInfoSpec = command.Spec{
	Name:       "ts.info",
	Number:     850,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.0.0",
	Summary:    "Returns the options, labels, rules and size of a time series",
	Complexity: "O(N), where N is the number of labels and rules and, with DEBUG, of chunks",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatFast | command.CatTimeSeries,
	Keys:       command.Key1(command.RO),
	Route:      command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "debug", Type: command.ArgPureToken, Token: "DEBUG", Optional: true},
	},
}

func tsInfo(t *saga.Tx) {
	if len(t.Args) > 3 {
		t.Out.Error(reply.WrongArity(t.Cmd.Name))
		return
	}
	links, _ := readLinks(t, t.Args[1]) // The last step reports the same error.
	args := append([][]byte{nil, t.Args[1], links.isValid}, t.Args[2:]...)
	t.DoLast(saga.Step{Cmd: t.Find("~tsinfo"), Args: args, Key: 1})
}
