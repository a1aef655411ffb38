package info

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/types/generic"
)

// Commands lists the commands that this package implements.
var Commands = slices.Concat(hotkeysCommands, []session.Command{
	{Spec: &commandSpec, Run: commandInfo},
	{Spec: &commandCountSpec, Run: commandCount},
	{Spec: &commandDocsSpec, Run: commandDocs},
	{Spec: &commandGetkeysSpec, Run: commandGetkeys},
	{Spec: &commandGetkeysandflagsSpec, Run: commandGetkeysandflags},
	{Spec: &commandHelpSpec, Run: commandHelp},
	{Spec: &commandInfoSpec, Run: commandInfo},
	{Spec: &commandListSpec, Run: commandList},
	{Spec: &infoSpec, Run: info, ForPeer: infoForPeer, ClusterWide: wantsTotals},
	{Spec: &latencySpec},
	{Spec: &latencyDoctorSpec, Run: latencyDoctor, ForPeer: latencyForPeer},
	{Spec: &latencyGraphSpec, Run: latencyGraph, ForPeer: latencyForPeer},
	{Spec: &latencyHelpSpec, Run: latencyHelp},
	{Spec: &latencyHistogramSpec, Run: latencyHistogram, ForPeer: latencyHistogramForPeer},
	{Spec: &latencyHistorySpec, Run: latencyHistory, ForPeer: latencyForPeer},
	{Spec: &latencyLatestSpec, Run: latencyLatest, ForPeer: latencyForPeer},
	{Spec: &latencyResetSpec, Run: latencyReset, ForPeer: latencyResetForPeer},
	{Spec: &lolwutSpec, Run: lolwut},
	{Spec: &generic.MemoryDoctorSpec, Run: memoryDoctor},
	{Spec: &generic.MemoryMallocStatsSpec, Run: memoryMallocStats},
	{Spec: &generic.MemoryPurgeSpec, Run: memoryPurge, ForPeer: memoryPurgeForPeer},
	{Spec: &generic.MemoryStatsSpec, Run: memoryStats},
	{Spec: &moduleSpec},
	{Spec: &moduleHelpSpec, Run: moduleHelp},
	{Spec: &moduleListSpec, Run: moduleList},
	{Spec: &moduleLoadSpec, Run: handler.RejectWith(errNoModules)},
	{Spec: &moduleLoadexSpec, Run: handler.RejectWith(errNoModules)},
	{Spec: &moduleUnloadSpec, Run: handler.RejectWith(errNoModules)},
	{Spec: &slowlogSpec},
	{Spec: &slowlogGetSpec, Run: slowlogGet, ForPeer: slowlogGetForPeer},
	{Spec: &slowlogHelpSpec, Run: slowlogHelp},
	{Spec: &slowlogLenSpec, Run: slowlogLen, ForPeer: slowlogLenForPeer},
	{Spec: &slowlogResetSpec, Run: slowlogReset, ForPeer: slowlogResetForPeer},
	{Spec: &timeSpec, Run: timeNow},
	{Spec: &TroupeStatsSpec, Run: troupeStats, ForPeer: troupeStatsForPeer},
})

// Programs lists the saga programs through which the commands access shards.
var Programs = []saga.Command{
	{Spec: &infoAllSpec, Run: infoProgram},
	{Spec: &infoNodeSpec, Run: infoProgram},
	{Spec: &infoPartialSpec, Run: infoProgram, Dynamic: true},
}
