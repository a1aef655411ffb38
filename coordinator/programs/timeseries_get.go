package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var tsGetSpec = command.Spec{
	Name:       "ts.get",
	Number:     849,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.0.0",
	Summary:    "Returns the last sample of a time series",
	Complexity: "O(1)",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatFast | command.CatTimeSeries,
	Keys:       command.Key1(command.RO),
	Route:      command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "latest", Type: command.ArgPureToken, Token: "LATEST", Since: "1.8.0", Optional: true},
	},
}

const errTSGetOption reply.Error = "ERR TSDB: wrong 3rd argument"

func tsGet(t *saga.Tx) {
	key := t.Args[1]
	var latest []byte
	switch {
	case len(t.Args) == 2:
	case len(t.Args) > 3:
		t.Out.Error(reply.WrongArity(t.Cmd.Name))
		return
	case engine.IsKeyword(t.Args[2], "LATEST"):
		latest = latestSamples(t, key)[0]
	case t.DoOne(t.Find("~tsget"), engine.InternalLookup, key, nil)[0] != '-': // An error for the key comes first.
		t.Out.Error(errTSGetOption)
		return
	}
	t.DoLast(saga.Step{Cmd: t.Find("~tsget"), Args: t.StepArgs(nil, key, latest), Key: 1})
}
