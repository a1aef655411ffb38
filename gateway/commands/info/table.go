package info

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/types/generic"
)

// Commands returns the commands that this package implements.
func Commands(rp *Reporter) []session.Command {
	return slices.Concat(hotkeysCommands, []session.Command{
		{Spec: &commandSpec, Run: commandInfo},
		{Spec: &commandCountSpec, Run: commandCount},
		{Spec: &commandDocsSpec, Run: commandDocs},
		{Spec: &commandGetkeysSpec, Run: commandGetkeys},
		{Spec: &commandGetkeysandflagsSpec, Run: commandGetkeysandflags},
		{Spec: &commandHelpSpec, Run: commandHelp},
		{Spec: &commandInfoSpec, Run: commandInfo},
		{Spec: &commandListSpec, Run: commandList},
		{Spec: &commandlogSpec},
		{Spec: &commandlogGetSpec, Run: namedLog.get, ForPeer: namedLog.forPeer(slowlogGetForPeer)},
		{Spec: &commandlogHelpSpec, Run: commandlogHelp},
		{Spec: &commandlogLenSpec, Run: namedLog.length, ForPeer: namedLog.forPeer(slowlogLenForPeer)},
		{Spec: &commandlogResetSpec, Run: namedLog.reset, ForPeer: namedLog.forPeer(slowlogResetForPeer)},
		{Spec: &infoSpec, Run: rp.info, ForPeer: rp.infoForPeer, ClusterWide: wantsTotals},
		{Spec: &latencySpec},
		{Spec: &latencyDoctorSpec, Run: latencyDoctor, ForPeer: latencyForPeer},
		{Spec: &latencyGraphSpec, Run: latencyGraph, ForPeer: latencyForPeer},
		{Spec: &latencyHelpSpec, Run: latencyHelp},
		{Spec: &latencyHistogramSpec, Run: latencyHistogram, ForPeer: latencyHistogramForPeer},
		{Spec: &latencyHistorySpec, Run: latencyHistory, ForPeer: latencyForPeer},
		{Spec: &latencyLatestSpec, Run: latencyLatest, ForPeer: latencyForPeer},
		{Spec: &latencyResetSpec, Run: latencyReset, ForPeer: latencyResetForPeer},
		{Spec: &lolwutSpec, Run: lolwut},
		{Spec: &generic.MemoryDoctorSpec, Run: rp.memoryDoctor},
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
		{Spec: &slowlogGetSpec, Run: slowlogGet, ForPeer: slowLog.forPeer(slowlogGetForPeer)},
		{Spec: &slowlogHelpSpec, Run: slowlogHelp},
		{Spec: &slowlogLenSpec, Run: slowLog.length, ForPeer: slowLog.forPeer(slowlogLenForPeer)},
		{Spec: &slowlogResetSpec, Run: slowLog.reset, ForPeer: slowLog.forPeer(slowlogResetForPeer)},
		{Spec: &timeSpec, Run: timeNow},
		{Spec: &TroupeStatsSpec, Run: rp.troupeStats, ForPeer: rp.troupeStatsForPeer, Diagnostic: true},
	})
}

// Programs returns the saga programs through which the commands access shards.
func Programs(rp *Reporter) []saga.Command {
	return []saga.Command{
		{Spec: &infoAllSpec, Run: rp.infoProgram},
		{Spec: &infoNodeSpec, Run: rp.infoProgram},
		{Spec: &infoPartialSpec, Run: rp.infoProgram, Dynamic: true},
	}
}
