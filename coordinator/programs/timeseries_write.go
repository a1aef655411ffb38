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

// tsWrite returns the Plan.Steps of a write to one series, whose arguments are those of the given step.
func tsWrite(step string) func(*saga.Tx) []saga.Step {
	return func(t *saga.Tx) []saga.Step {
		steps := t.Steps(1)
		steps[0].Cmd, steps[0].Args, steps[0].Key = t.Find(step), t.Args, 1
		return steps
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

func tsMAdd(t *saga.Tx) []saga.Step {
	if len(t.Args)%3 != 1 {
		t.Out.Error(reply.WrongArity(t.Cmd.Name))
		return nil
	}
	cmd, steps := t.Find("~tsmadd"), t.Steps(len(t.Args)/3)
	for i := range steps {
		steps[i].Cmd, steps[i].Args, steps[i].Key = cmd, t.Args[3*i:][:4], 1
	}
	t.Out.Array(len(steps))
	return steps
}

const errDestinationDenied reply.Error = "NOPERM TSDB: current user doesn't have write permission to the destination " +
	"of a compaction rule" + reply.Undone

// cutChanges splits the reply of a step that has written to a series into the client's reply, and the changes that the
// destinations of its rules need.
func cutChanges(write *saga.Step) (resp, changes []byte) {
	end := bytes.IndexByte(write.Reply, '\n') + 1
	return write.Reply[:end], write.Reply[end:]
}

func tsWriteReplies(t *saga.Tx, writes []saga.Step) {
	for i := range writes {
		resp, _ := cutChanges(&writes[i])
		t.Out.Raw(resp)
		if resp[0] == '-' {
			t.Out.Errs++
		}
	}
}

// tsFollowUp follows writes with the changes to their destinations, and those with the removal of any void rules.
func tsFollowUp(t *saga.Tx, previous []saga.Step) (next []saga.Step) {
	for i := range previous {
		switch step := &previous[i]; {
		case step.Cmd.Name != "~tscompact":
			next = appendCompactions(next, t, step)
		case !hasLink(step):
			next = append(next, tsStep(t, "~tsunlink", step.Args[2], timeseries.Destination.Arg(), step.Args[1]))
		case t.Call.User != nil && !t.Call.User.ScopeOf(t.Cmd).MayWrite(step.Args[1]):
			t.AbortAtLimit(errDestinationDenied)
		}
	}
	if first := &previous[0]; first.Cmd.Name == "~tscompact" && timeseries.CreatesDestination(first.Args[3]) {
		next = append(next, tsStep(t, "~tscreated", first.Args[2]))
		for i := range previous {
			next = append(next, tsStep(t, "~tssequence", previous[i].Args[1]))
		}
	}
	return next
}

// compactionBytes is the approximate memory of a ~tscompact step. Together, they must fit the reply limit.
const compactionBytes = 512

const errTooManyBuckets reply.Error = "ERR TSDB: the command changes too many buckets of compaction rules at once" +
	reply.Undone

func appendCompactions(steps []saga.Step, t *saga.Tx, write *saga.Step) []saga.Step {
	for _, changes := cutChanges(write); len(changes) > 0; {
		var destination, change reply.Value
		destination, changes = reply.Parse(changes)
		change, changes = reply.Parse(changes)
		steps = append(steps, tsStep(t, "~tscompact", destination.Bulk, write.Args[1], change.Bulk))
		if limit := t.ReplyLimit(); limit > 0 && len(steps)*(compactionBytes+len(write.Args[1])) > limit {
			t.AbortAtLimit(errTooManyBuckets)
		}
	}
	return steps
}
