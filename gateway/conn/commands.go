package conn

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/generic"
	"github.com/troupedb/troupe/shard/reply"
)

// Commands are the commands of this package.
var Commands = slices.Concat(aclCommands, clusterCommands, functionCommands, hotkeysCommands, troupeCommands, laterCommands, []session.Command{
	{Spec: &authSpec, Run: auth},
	{Spec: &bgrewriteaofSpec, Run: bgrewriteaof},
	{Spec: &bgsaveSpec, Run: bgsave},
	{Spec: &clientSpec},
	{Spec: &clientGetnameSpec, Run: clientGetname},
	{Spec: &clientHelpSpec, Run: clientHelp},
	{Spec: &clientIDSpec, Run: clientID},
	{Spec: &clientInfoSpec, Run: clientInfo},
	{Spec: &clientKillSpec, Run: clientKill, Here: clientKillHere},
	{Spec: &clientListSpec, Run: clientList, Here: clientListHere},
	{Spec: &clientNoEvictSpec, Run: clientNoEvict},
	{Spec: &clientNoTouchSpec, Run: clientNoTouch},
	{Spec: &clientPauseSpec, Run: clientPause, Here: clientPauseHere},
	{Spec: &clientReplySpec, Run: clientReply},
	{Spec: &clientSetinfoSpec, Run: clientSetinfo},
	{Spec: &clientSetnameSpec, Run: clientSetname},
	{Spec: &clientUnblockSpec, Run: clientUnblock, Here: clientUnblockHere},
	{Spec: &clientUnpauseSpec, Run: clientUnpause, Here: clientUnpauseHere},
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
	{Spec: &configResetstatSpec, Run: configResetstat, Here: configResetstatHere},
	{Spec: &configRewriteSpec, Run: configRewrite},
	{Spec: &configSetSpec, Run: configSet, Here: configSetHere},
	{Spec: &debugSpec, Run: debug, Here: debugHere, Wide: debugIsWide},
	{Spec: &echoSpec, Run: echo},
	{Spec: &failoverSpec, Run: failover},
	{Spec: &helloSpec, Run: hello},
	{Spec: &infoSpec, Run: info, Here: infoHere, Wide: wantsTotals},
	{Spec: &lastsaveSpec, Run: lastsave},
	{Spec: &latencySpec},
	{Spec: &latencyDoctorSpec, Run: latencyDoctor, Here: latencyHere},
	{Spec: &latencyGraphSpec, Run: latencyGraph, Here: latencyHere},
	{Spec: &latencyHelpSpec, Run: latencyHelp},
	{Spec: &latencyHistogramSpec, Run: latencyHistogram, Here: latencyHistogramHere},
	{Spec: &latencyHistorySpec, Run: latencyHistory, Here: latencyHere},
	{Spec: &latencyLatestSpec, Run: latencyLatest, Here: latencyHere},
	{Spec: &latencyResetSpec, Run: latencyReset, Here: latencyResetHere},
	{Spec: &lolwutSpec, Run: lolwut},
	{Spec: &generic.MemoryDoctorSpec, Run: memoryDoctor},
	{Spec: &generic.MemoryMallocStatsSpec, Run: memoryMallocStats},
	{Spec: &generic.MemoryPurgeSpec, Run: memoryPurge, Here: memoryPurgeHere},
	{Spec: &generic.MemoryStatsSpec, Run: memoryStats},
	{Spec: &moduleSpec},
	{Spec: &moduleHelpSpec, Run: moduleHelp},
	{Spec: &moduleListSpec, Run: moduleList},
	{Spec: &moduleLoadSpec, Run: refusal(errNoModules)},
	{Spec: &moduleLoadexSpec, Run: refusal(errNoModules)},
	{Spec: &moduleUnloadSpec, Run: refusal(errNoModules)},
	{Spec: &pingSpec, Run: ping},
	{Spec: &quitSpec, Run: quit},
	{Spec: &resetSpec, Run: reset},
	{Spec: &roleSpec, Run: role},
	{Spec: &saveSpec, Run: save},
	{Spec: &scriptSpec},
	{Spec: &scriptDebugSpec, Run: scriptDebug},
	{Spec: &scriptExistsSpec, Run: scriptExists, Here: scriptExistsHere},
	{Spec: &scriptFlushSpec, Run: scriptFlush, Here: scriptFlushHere, InTurn: true},
	{Spec: &scriptHelpSpec, Run: scriptHelp},
	{Spec: &scriptKillSpec, Run: scriptKill.run, Here: scriptKill.here},
	{Spec: &scriptLoadSpec, Run: scriptLoad, Here: scriptLoadHere, InTurn: true, Prepare: prepareScriptLoad},
	{Spec: &selectSpec, Run: selectDB},
	{Spec: &sentinelSpec, Run: sentinel},
	{Spec: &shutdownSpec, Run: shutdown},
	{Spec: &slowlogSpec},
	{Spec: &slowlogGetSpec, Run: slowlogGet, Here: slowlogGetHere},
	{Spec: &slowlogHelpSpec, Run: slowlogHelp},
	{Spec: &slowlogLenSpec, Run: slowlogLen, Here: slowlogLenHere},
	{Spec: &slowlogResetSpec, Run: slowlogReset, Here: slowlogResetHere},
	{Spec: &timeSpec, Run: timeNow},
	{Spec: &waitSpec, Run: wait},
	{Spec: &waitAOFSpec, Run: waitAOF},
})

// Programs are the commands of this package that look into shards. They need a
// session as the Local of their call.
var Programs = slices.Concat(clusterPrograms, troupePrograms, laterPrograms, []saga.Command{
	{Spec: &infoAllSpec, Run: showInfo},
	{Spec: &infoNodeSpec, Run: showInfo},
	{Spec: &infoPartialSpec, Run: showInfo, Dynamic: true},
	{Spec: &debuggedSpec, Run: serveDebugged, Dynamic: true},
	{Spec: &debugDigestSpec, Run: debugDigest, Dynamic: true},
	{Spec: &debugObjectSpec, Run: debugObject, Dynamic: true},
})

// is tells whether argument i is the word, which is given in lower case.
func is(r *session.LocalCall, i int, word string) bool { return sameWord(r.Args[i], word) }

func sameWord(arg []byte, word string) bool {
	if len(arg) != len(word) {
		return false
	}
	for i, b := range arg {
		if b >= 'A' && b <= 'Z' {
			b += 'a' - 'A'
		}
		if b != word[i] {
			return false
		}
	}
	return true
}

// integer parses argument i, or writes the error.
func integer(r *session.LocalCall, i int, otherwise reply.Error) (int64, bool) {
	n, ok := num.ParseInt(r.Args[i])
	if !ok {
		r.Out.Error(otherwise)
	}
	return n, ok
}

// maxEcho is how much of a wrong word Redis repeats in an error.
const maxEcho = 128

// badSubcommand answers arguments that a container knows nothing to do with.
func badSubcommand(container string, arg []byte) reply.Error {
	return reply.Error("ERR unknown subcommand or wrong number of arguments for '" +
		oneLine(arg[:min(len(arg), maxEcho)]) + "'. Try " + container + " HELP.")
}

// oneLine keeps a client's bytes from ending an error line early.
func oneLine(arg []byte) string {
	out := append([]byte(nil), arg...)
	for i, b := range out {
		if b == '\r' || b == '\n' {
			out[i] = ' '
		}
	}
	return string(out)
}

// help answers HELP with a container's own lines.
func help(r *session.LocalCall, lines []string) { command.WriteHelp(r.Out, r.Args[0], lines) }
