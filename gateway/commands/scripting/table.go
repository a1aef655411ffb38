package scripting

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
)

// Commands lists the commands that this package implements, except for RemovalCommands.
var Commands = slices.Concat(functionCommands, []session.Command{
	{Spec: &scriptSpec},
	{Spec: &scriptDebugSpec, Run: scriptDebug},
	{Spec: &scriptExistsSpec, Run: scriptExists, ForPeer: scriptExistsForPeer},
	{Spec: &scriptFlushSpec, Run: scriptFlush, ForPeer: scriptFlushForPeer, AlsoInTx: true},
	{Spec: &scriptHelpSpec, Run: scriptHelp},
	{Spec: &scriptKillSpec, Run: scriptKill.run, ForPeer: scriptKill.forPeer},
	{Spec: &scriptLoadSpec, Run: scriptLoad, ForPeer: scriptLoadForPeer, AlsoInTx: true, Prepare: prepareScriptLoad},
	{Spec: &scriptShowSpec, Run: scriptShow, ForPeer: scriptShowForPeer},
})

// Programs lists the saga programs that these commands use to access shards.
var Programs = []saga.Command{
	{Spec: &debuggedSpec, Run: debugSagaProgram, Dynamic: true},
}
