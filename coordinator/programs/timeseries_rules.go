package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

var ruleKeys = []command.KeySpec{
	{Access: command.RO, Begin: command.Begin{Index: 1}, Find: command.Find{Step: 1}},
	{Access: command.RW, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
}

var tsCreateRuleSpec = command.Spec{
	Name:       "ts.createrule",
	Number:     851,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.0.0",
	Summary:    "Creates a rule that aggregates the new samples of a time series into another series",
	Complexity: "O(R), where R is the number of rules",
	Arity:      -5,
	Flags:      command.Write | command.Fast | command.Module,
	ACL:        command.CatWrite | command.CatTimeSeries,
	Keys:       ruleKeys,
	Route:      command.RouteSaga,
	Args: []command.Arg{
		{Name: "sourceKey", Type: command.ArgKey},
		{Name: "destKey", Type: command.ArgKey, KeySpec: 1},
		{Name: "aggregator", Type: command.ArgString, Token: "AGGREGATION"},
		{Name: "bucketDuration", Type: command.ArgInteger},
		{Name: "alignTimestamp", Type: command.ArgInteger, Since: "1.8.0", Optional: true},
	},
}

const (
	errSourceHasSource      reply.Error = "ERR TSDB: the source key already has a source rule"
	errDestinationHasRule   reply.Error = "ERR TSDB: the destination key already has a dst rule"
	errDestinationHasSource reply.Error = "ERR TSDB: the destination key already has a src rule"
	errTooManyRules         reply.Error = "ERR TSDB: a series can have at most 1024 rules"
	errNoRule               reply.Error = "ERR TSDB: compaction rule does not exist"
)

func tsCreateRule(t *saga.Tx) {
	if err := timeseries.CheckRule(t.Args); err != "" {
		t.Out.Error(err)
		return
	}
	source, sourceErr := readLinks(t, t.Args[1])
	destination, destinationErr := readLinks(t, t.Args[2])
	switch {
	case sourceErr != "":
		t.Out.Error(sourceErr)
	case source.has(timeseries.Source):
		t.Out.Error(errSourceHasSource)
	case destinationErr != "":
		t.Out.Error(destinationErr)
	case destination.has(timeseries.Destination):
		t.Out.Error(errDestinationHasRule)
	case destination.has(timeseries.Source):
		t.Out.Error(errDestinationHasSource)
	case len(source.valid) >= timeseries.MaxRules:
		t.Out.Error(errTooManyRules)
	default:
		source.removeVoid(t)
		destination.removeVoid(t)
		t.DoAtPrepare([]saga.Step{
			tsStep(t, "~tsaddrule", t.Args[1:]...), tsStep(t, "~tssetsource", destination.key, source.key),
		})
		t.Out.OK()
	}
}

var tsDeleteRuleSpec = command.Spec{
	Name:       "ts.deleterule",
	Number:     852,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.0.0",
	Summary:    "Deletes the rule between two time series, and keeps their samples",
	Complexity: "O(R), where R is the number of rules",
	Arity:      3,
	Flags:      command.Write | command.Module,
	ACL:        command.CatWrite | command.CatFast | command.CatTimeSeries,
	Keys:       ruleKeys,
	Route:      command.RouteSaga,
	Args: []command.Arg{
		{Name: "sourceKey", Type: command.ArgKey},
		{Name: "destKey", Type: command.ArgKey, KeySpec: 1},
	},
}

func tsDeleteRule(t *saga.Tx) {
	source, destination := t.Args[1], t.Args[2]
	toSource, toDestination := timeseries.Source.Arg(), timeseries.Destination.Arg()
	steps := []saga.Step{
		tsStep(t, "~tslinks", source),
		tsStep(t, "~tshaslink", source, toDestination, destination),
		tsStep(t, "~tshaslink", destination, toSource, source),
	}
	t.Do(steps)
	switch _, err := timeseries.ParseLinks(steps[0].Reply); {
	case err != "":
		t.Out.Error(err)
	case !hasLink(&steps[1]), !hasLink(&steps[2]):
		t.Out.Error(errNoRule)
	default:
		t.DoAtPrepare([]saga.Step{
			tsStep(t, "~tsunlink", source, toDestination, destination, []byte("ts.deleterule:src")),
			tsStep(t, "~tsunlink", destination, toSource, source, []byte("ts.deleterule:dest")),
		})
		t.Out.OK()
	}
}
