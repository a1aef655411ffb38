package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

var timeSeriesCommands = []saga.Command{
	tsWriteCommand(&tsAddSpec, tsWrite("~tsadd")),
	tsWriteCommand(&tsDecrBySpec, tsWrite("~tsdecrby")),
	tsWriteCommand(&tsDelSpec, tsWrite("~tsdel")),
	tsWriteCommand(&tsIncrBySpec, tsWrite("~tsincrby")),
	tsWriteCommand(&tsMAddSpec, tsMAdd),
	tsRangeCommand(&tsRangeSpec, 0),
	tsRangeCommand(&tsRevRangeSpec, timeseries.Reverse),
	{Spec: &tsCreateRuleSpec, Run: tsCreateRule, Dynamic: true, LoopSafe: true},
	{Spec: &tsDeleteRuleSpec, Run: tsDeleteRule},
	tsQueryCommand(&tsMGetSpec, tsMGet),
	tsQueryCommand(&tsMRangeSpec, tsMRange(0)),
	tsQueryCommand(&tsMRevRangeSpec, tsMRange(timeseries.Reverse)),
	tsQueryCommand(&tsQueryIndexSpec, tsQueryIndex),
	{Spec: &tsGetSpec, Run: tsGet, Dynamic: true, LoopSafe: true, SharesLocks: alwaysShared,
		DeclaresKeys: func(args [][]byte) bool { return len(args) == 2 }},
	{Spec: &tsInfoSpec, Run: tsInfo, Dynamic: true, LoopSafe: true, SharesLocks: alwaysShared},
}

// tsWriteCommand declares a write that may reach the destinations of rules.
func tsWriteCommand(spec *command.Spec, steps func(*saga.Tx) []saga.Step) saga.Command {
	plan := &saga.Plan{Steps: steps, FollowUp: tsFollowUp, Reply: tsWriteReplies}
	return saga.Command{Spec: spec, Plan: plan, Dynamic: true, LoopSafe: true, Pipelined: true}
}
