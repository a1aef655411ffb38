package programs

import (
	"bytes"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

const tsAddComplexity = "O(R) for a sample after the last one, where R is the number of rules"

var tsAddSpec = command.Spec{
	Name:       "ts.add",
	Number:     844,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.0.0",
	Summary:    "Adds a sample to a time series, and creates the series if necessary",
	Complexity: tsAddComplexity,
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatTimeSeries,
	Keys:       command.Key1(command.RW | command.Insert),
	Route:      command.RouteSaga,
	Args: timeseries.CreationArgs(
		command.Arg{Name: "timestamp", Type: command.ArgString},
		command.Arg{Name: "value", Type: command.ArgDouble},
		timeseries.ChoiceArg("override", "ON_DUPLICATE", timeseries.DuplicatePolicies...),
	),
}

var tsIncrBySpec = command.Spec{
	Name:       "ts.incrby",
	Number:     846,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.0.0",
	Summary:    "Adds a sample that exceeds the last one of a time series by an amount",
	Complexity: tsAddComplexity,
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatTimeSeries,
	Keys:       command.Key1(command.RW),
	Route:      command.RouteSaga,
	Args: timeseries.CreationArgs(
		command.Arg{Name: "addend", Type: command.ArgDouble},
		command.Arg{Name: "timestamp", Type: command.ArgString, Token: "TIMESTAMP", Optional: true},
	),
}

var tsDecrBySpec = command.Spec{
	Name:       "ts.decrby",
	Number:     847,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.0.0",
	Summary:    "Adds a sample that is below the last one of a time series by an amount",
	Complexity: tsAddComplexity,
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatTimeSeries,
	Keys:       command.Key1(command.RW),
	Route:      command.RouteSaga,
	Args: timeseries.CreationArgs(
		command.Arg{Name: "subtrahend", Type: command.ArgDouble},
		command.Arg{Name: "timestamp", Type: command.ArgString, Token: "TIMESTAMP", Optional: true},
	),
}

var tsDelSpec = command.Spec{
	Name:       "ts.del",
	Number:     848,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.6.0",
	Summary:    "Deletes the samples of a time series within a range",
	Complexity: "O(N), where N is the number of samples in the range",
	Arity:      4,
	Flags:      command.Write | command.Module,
	ACL:        command.CatWrite | command.CatTimeSeries,
	Keys:       command.Key1(command.RW),
	Route:      command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "fromTimestamp", Type: command.ArgString},
		{Name: "toTimestamp", Type: command.ArgString},
	},
}

func tsDel(t *saga.Tx) {
	steps := []saga.Step{{Cmd: t.Find("~tsdel"), Args: t.Args, Key: 1}}
	t.Do(steps)
	if v, _ := reply.Parse(steps[0].Reply); reply.Error(v.Bulk) == timeseries.ErrBeyondRetention {
		links, _ := readLinks(t, t.Args[1])
		links.removeVoid(t)
		t.Do(steps)
	}
	finishWrites(t, steps)
}

// tsWrite returns the program for a write to one series, whose arguments are those of the given step.
func tsWrite(step string) saga.Program {
	return func(t *saga.Tx) {
		steps := t.Steps(1)
		steps[0].Cmd, steps[0].Args, steps[0].Key = t.Find(step), t.Args, 1
		t.Do(steps)
		finishWrites(t, steps)
	}
}

var tsMAddSpec = command.Spec{
	Name:       "ts.madd",
	Number:     845,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.0.0",
	Summary:    "Adds samples to existing time series",
	Complexity: tsAddComplexity,
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatTimeSeries,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Insert, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 3}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "sample", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "key", Type: command.ArgKey},
			{Name: "timestamp", Type: command.ArgString},
			{Name: "value", Type: command.ArgDouble},
		}},
	},
}

func tsMAdd(t *saga.Tx) {
	if len(t.Args)%3 != 1 {
		t.Out.Error(reply.WrongArity(t.Cmd.Name))
		return
	}
	cmd, steps := t.Find("~tsmadd"), t.Steps(len(t.Args)/3)
	for i := range steps {
		steps[i].Cmd, steps[i].Args, steps[i].Key = cmd, t.Args[3*i:][:4], 1
	}
	t.Out.Array(len(steps))
	t.Do(steps)
	finishWrites(t, steps)
}

const errDestinationDenied reply.Error = "NOPERM TSDB: current user doesn't have write permission to the destination " +
	"of a compaction rule" + reply.Undone

// finishWrites passes on the replies of steps that have written to series, and applies the changes that follow them to
// the destinations of rules.
func finishWrites(t *saga.Tx, writes []saga.Step) {
	var compactions []saga.Step
	for i := range writes {
		resp, source := writes[i].Reply, writes[i].Args[1]
		changes := resp[bytes.IndexByte(resp, '\n')+1:]
		t.Out.Raw(resp[:len(resp)-len(changes)])
		if resp[0] == '-' {
			t.Out.Errs++
		}
		for len(changes) > 0 {
			var destination, change reply.Value
			destination, changes = reply.Parse(changes)
			change, changes = reply.Parse(changes)
			compactions = append(compactions, tsStep(t, "~tscompact", destination.Bulk, source, change.Bulk))
		}
	}
	if len(compactions) > 0 {
		compact(t, compactions)
	}
}

// compact runs ~tscompact steps, and removes the rules that turn out to be void.
func compact(t *saga.Tx, steps []saga.Step) {
	t.Do(steps)
	var removals []saga.Step
	for i := range steps {
		switch destination, source := steps[i].Args[1], steps[i].Args[2]; {
		case !hasLink(&steps[i]):
			removals = append(removals, tsStep(t, "~tsunlink", source, timeseries.Destination.Arg(), destination))
		case t.Call.User != nil && !t.Call.User.ScopeOf(t.Cmd).MayWrite(destination):
			t.AbortAtLimit(errDestinationDenied)
		}
	}
	doIfAny(t, removals)
}
