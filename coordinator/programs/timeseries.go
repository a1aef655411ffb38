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
	{Spec: &tsGetSpec, Run: tsGet, Dynamic: true, LoopSafe: true, SharesLocks: alwaysShared,
		DeclaresKeys: func(args [][]byte) bool { return len(args) == 2 }},
	{Spec: &tsInfoSpec, Run: tsInfo, Dynamic: true, LoopSafe: true, SharesLocks: alwaysShared},
}

func tsWriteCommand(spec *command.Spec, run saga.Program) saga.Command {
	return saga.Command{Spec: spec, Run: run, Dynamic: true, LoopSafe: true}
}
