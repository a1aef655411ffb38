package commands

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/generic"
)

// Commands lists the local commands that this package implements.
var Commands = slices.Concat(aclCommands, clusterCommands, functionCommands, hotkeysCommands, troupeCommands, laterCommands, []session.Command{
	{Spec: &authSpec, Run: auth},
	{Spec: &bgrewriteaofSpec, Run: bgrewriteaof},
	{Spec: &bgsaveSpec, Run: bgsave},
	{Spec: &clientSpec},
	{Spec: &clientGetnameSpec, Run: clientGetname},
	{Spec: &clientHelpSpec, Run: clientHelp},
	{Spec: &clientIDSpec, Run: clientID},
	{Spec: &clientInfoSpec, Run: clientInfo},
	{Spec: &clientKillSpec, Run: clientKill, ForPeer: clientKillForPeer},
	{Spec: &clientListSpec, Run: clientList, ForPeer: clientListForPeer},
	{Spec: &clientNoEvictSpec, Run: clientNoEvict},
	{Spec: &clientNoTouchSpec, Run: clientNoTouch},
	{Spec: &clientPauseSpec, Run: clientPause, ForPeer: clientPauseForPeer},
	{Spec: &clientReplySpec, Run: clientReply},
	{Spec: &clientSetinfoSpec, Run: clientSetinfo},
	{Spec: &clientSetnameSpec, Run: clientSetname},
	{Spec: &clientUnblockSpec, Run: clientUnblock, ForPeer: clientUnblockForPeer},
	{Spec: &clientUnpauseSpec, Run: clientUnpause, ForPeer: clientUnpauseForPeer},
	{Spec: &commandSpec, Run: commandInfo},
	{Spec: &commandCountSpec, Run: commandCount},
	{Spec: &commandDocsSpec, Run: commandDocs},
	{Spec: &commandGetkeysSpec, Run: commandGetkeys},
	{Spec: &commandGetkeysandflagsSpec, Run: commandGetkeysandflags},
	{Spec: &commandHelpSpec, Run: commandHelp},
	{Spec: &commandInfoSpec, Run: commandInfo},
	{Spec: &commandListSpec, Run: commandList},
	{Spec: &configSpec},
	{Spec: &configGetSpec, Run: configGet},
	{Spec: &configHelpSpec, Run: configHelp},
	{Spec: &configResetstatSpec, Run: configResetstat, ForPeer: configResetstatForPeer},
	{Spec: &configRewriteSpec, Run: configRewrite},
	{Spec: &configSetSpec, Run: configSet, ForPeer: configSetForPeer},
	{Spec: &debugSpec, Run: debug, ForPeer: debugForPeer, ClusterWide: debugIsClusterWide},
	{Spec: &echoSpec, Run: echo},
	{Spec: &failoverSpec, Run: failover},
	{Spec: &helloSpec, Run: hello},
	{Spec: &infoSpec, Run: info, ForPeer: infoForPeer, ClusterWide: wantsTotals},
	{Spec: &lastsaveSpec, Run: lastsave},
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
	{Spec: &moduleLoadSpec, Run: rejectWith(errNoModules)},
	{Spec: &moduleLoadexSpec, Run: rejectWith(errNoModules)},
	{Spec: &moduleUnloadSpec, Run: rejectWith(errNoModules)},
	{Spec: &pingSpec, Run: ping},
	{Spec: &quitSpec, Run: quit},
	{Spec: &resetSpec, Run: reset},
	{Spec: &roleSpec, Run: role},
	{Spec: &saveSpec, Run: save},
	{Spec: &scriptSpec},
	{Spec: &scriptDebugSpec, Run: scriptDebug},
	{Spec: &scriptExistsSpec, Run: scriptExists, ForPeer: scriptExistsForPeer},
	{Spec: &scriptFlushSpec, Run: scriptFlush, ForPeer: scriptFlushForPeer, AlsoInTx: true},
	{Spec: &scriptHelpSpec, Run: scriptHelp},
	{Spec: &scriptKillSpec, Run: scriptKill.run, ForPeer: scriptKill.forPeer},
	{Spec: &scriptLoadSpec, Run: scriptLoad, ForPeer: scriptLoadForPeer, AlsoInTx: true, Prepare: prepareScriptLoad},
	{Spec: &selectSpec, Run: selectDB},
	{Spec: &sentinelSpec, Run: sentinel},
	{Spec: &shutdownSpec, Run: shutdown},
	{Spec: &slowlogSpec},
	{Spec: &slowlogGetSpec, Run: slowlogGet, ForPeer: slowlogGetForPeer},
	{Spec: &slowlogHelpSpec, Run: slowlogHelp},
	{Spec: &slowlogLenSpec, Run: slowlogLen, ForPeer: slowlogLenForPeer},
	{Spec: &slowlogResetSpec, Run: slowlogReset, ForPeer: slowlogResetForPeer},
	{Spec: &timeSpec, Run: timeNow},
	{Spec: &waitSpec, Run: wait},
	{Spec: &waitAOFSpec, Run: waitAOF},
})

// Programs lists this package's saga programs, which access shards. The Local field of their call must be a
// *session.Session.
var Programs = slices.Concat(clusterPrograms, troupePrograms, laterPrograms, []saga.Command{
	{Spec: &infoAllSpec, Run: infoProgram},
	{Spec: &infoNodeSpec, Run: infoProgram},
	{Spec: &infoPartialSpec, Run: infoProgram, Dynamic: true},
	{Spec: &debuggedSpec, Run: debugSagaProgram, Dynamic: true},
	{Spec: &debugDigestSpec, Run: debugDigest, Dynamic: true},
	{Spec: &debugObjectSpec, Run: debugObject, Dynamic: true},
})

// argIs reports whether argument i equals lower, ignoring ASCII case. lower must be in lower case.
func argIs(r *session.LocalCall, i int, lower string) bool { return equalFold(r.Args[i], lower) }

func equalFold(arg []byte, lower string) bool {
	if len(arg) != len(lower) {
		return false
	}
	for i, b := range arg {
		if b >= 'A' && b <= 'Z' {
			b += 'a' - 'A'
		}
		if b != lower[i] {
			return false
		}
	}
	return true
}

// intArg parses argument i as an integer. On failure it writes parseErr and returns false.
func intArg(r *session.LocalCall, i int, parseErr reply.Error) (int64, bool) {
	n, ok := num.ParseInt(r.Args[i])
	if !ok {
		r.Out.Error(parseErr)
	}
	return n, ok
}

// maxEchoedArgBytes is how much of an invalid argument Redis quotes in an error.
const maxEchoedArgBytes = 128

// errBadSubcommand returns the error for an unknown subcommand, or for a subcommand with the wrong number of arguments.
func errBadSubcommand(container string, arg []byte) reply.Error {
	return reply.Error("ERR unknown subcommand or wrong number of arguments for '" +
		oneLine(arg[:min(len(arg), maxEchoedArgBytes)]) + "'. Try " + container + " HELP.")
}

// oneLine replaces CR and LF with spaces so that client input cannot terminate an error line early.
func oneLine(arg []byte) string {
	out := append([]byte(nil), arg...)
	for i, b := range out {
		if b == '\r' || b == '\n' {
			out[i] = ' '
		}
	}
	return string(out)
}

// writeHelp writes the reply to the HELP subcommand of a container command.
func writeHelp(r *session.LocalCall, lines []string) { command.WriteHelp(r.Out, r.Args[0], lines) }
