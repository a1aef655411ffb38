package programs

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/stream"
)

// streamCommands are the stream commands that take several keys or none.
var streamCommands = []saga.Command{
	{
		Spec: &xreadSpec, Run: xread, SharesLocks: xreadIsNonBlocking, MayBlock: streamReadMayBlock,
		KeepsTurn: xreadUsesLastID,
	},
	{Spec: &xreadgroupSpec, Run: xreadgroup, MayBlock: streamReadMayBlock},
	{Spec: &stream.XgroupHelpSpec, Run: xgroupHelp},
	{Spec: &stream.XinfoHelpSpec, Run: xinfoHelp},
}

var xreadSpec = command.Spec{
	Name:       "xread",
	Number:     351,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Reads entries after the given IDs from one or more streams, optionally blocking",
	Complexity: "O(log(N)+M) per stream, where N is the length of the stream and M is the number of entries returned",
	Arity:      -4,
	Flags:      command.Blocking | command.ReadOnly | command.MovableKeys,
	ACL:        command.CatStream,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Keyword: "STREAMS", StartFrom: 1},
			Find: command.Find{Last: -1, Step: 1, Limit: 2}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
		{Name: "milliseconds", Type: command.ArgInteger, Token: "BLOCK", Optional: true},
		{Name: "streams", Type: command.ArgBlock, Token: "STREAMS", Args: []command.Arg{
			{Name: "key", Type: command.ArgKey, Multiple: true},
			{Name: "id", Type: command.ArgString, Multiple: true},
		}},
	},
}

var xreadgroupSpec = command.Spec{
	Name:       "xreadgroup",
	Number:     352,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Reads entries from one or more streams on behalf of a consumer in a group, optionally blocking",
	Complexity: "O(log(N)+M) per stream, where N is the length of the stream and M is the number of entries returned",
	Arity:      -7,
	Flags:      command.Blocking | command.Write | command.MovableKeys,
	ACL:        command.CatStream,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Keyword: "STREAMS", StartFrom: 4},
			Find: command.Find{Last: -1, Step: 1, Limit: 2}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "group-block", Type: command.ArgBlock, Token: "GROUP", Args: []command.Arg{
			{Name: "group", Type: command.ArgString},
			{Name: "consumer", Type: command.ArgString},
		}},
		{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
		{Name: "milliseconds", Type: command.ArgInteger, Token: "BLOCK", Optional: true},
		{Name: "min-idle-time", Type: command.ArgInteger, Token: "CLAIM", Optional: true},
		{Name: "noack", Type: command.ArgPureToken, Token: "NOACK", Optional: true},
		{Name: "streams", Type: command.ArgBlock, Token: "STREAMS", Args: []command.Arg{
			{Name: "key", Type: command.ArgKey, Multiple: true},
			{Name: "id", Type: command.ArgString, Multiple: true},
		}},
	},
}

// streamReadMayBlock reports whether an XREAD or XREADGROUP has the option BLOCK. It takes a key, group or consumer
// named "block" for the option, which is harmless.
func streamReadMayBlock(args [][]byte) bool {
	return slices.ContainsFunc(args[1:], func(arg []byte) bool { return engine.IsKeyword(arg, "BLOCK") })
}

// xreadUsesLastID reports whether an XREAD would miss the entries of the commands that overtake it.
func xreadUsesLastID(args [][]byte) bool {
	return slices.ContainsFunc(args, func(arg []byte) bool { return string(arg) == lastIDArg })
}

func xreadIsNonBlocking(args [][]byte) bool { return !streamReadMayBlock(args) }

func xread(t *saga.Tx) { readStreams(t, false) }

func xreadgroup(t *saga.Tx) { readStreams(t, true) }

func xgroupHelp(t *saga.Tx) {
	writeHelp(t, []string{
		"XGROUP <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
		"CREATE <key> <groupname> <id|$> [option]",
		"    Create a new consumer group. Options are:",
		"    * MKSTREAM",
		"      Create the empty stream if it does not exist.",
		"    * ENTRIESREAD entries_read",
		"      Set the group's entries_read counter (internal use).",
		"CREATECONSUMER <key> <groupname> <consumer>",
		"    Create a new consumer in the specified group.",
		"DELCONSUMER <key> <groupname> <consumer>",
		"    Remove the specified consumer.",
		"DESTROY <key> <groupname>",
		"    Remove the specified group.",
		"SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]",
		"    Set the current group ID and entries_read counter.",
		"HELP",
		"    Print this help.",
	})
}

func xinfoHelp(t *saga.Tx) {
	writeHelp(t, []string{
		"XINFO <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
		"CONSUMERS <key> <groupname>",
		"    Show consumers of <groupname>.",
		"GROUPS <key>",
		"    Show the stream consumer groups.",
		"STREAM <key> [FULL [COUNT <count>]",
		"    Show information about the stream.",
		"HELP",
		"    Print this help.",
	})
}
