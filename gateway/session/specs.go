package session

import "github.com/troupedb/troupe/shard/command"

// Commands lists the transaction commands and this package's internal commands.
var Commands = []Command{
	{Spec: &busySpec, ForPeer: busyForPeer},
	{Spec: &deniedSpec, Run: replyDenied},
	{Spec: &discardSpec, Run: discard},
	{Spec: &execSpec, Run: exec},
	{Spec: &multiSpec, Run: multi},
	{Spec: &scriptBodySpec, ForPeer: scriptBodyForPeer},
	{Spec: &unwatchSpec, Run: unwatchAll},
	{Spec: &watchSpec, Run: watch},
}

var multiSpec = command.Spec{
	Name:       "multi",
	Number:     142,
	Group:      command.GroupTransactions,
	Since:      "1.2.0",
	Summary:    "Starts a transaction",
	Complexity: "O(1)",
	Arity:      1,
	Flags: command.NoScript | command.Loading | command.Stale | command.Fast | command.AllowBusy |
		command.Immediate,
	ACL:   command.CatTransaction,
	Route: command.RouteLocal,
}

var execSpec = command.Spec{
	Name:       "exec",
	Number:     82,
	Group:      command.GroupTransactions,
	Since:      "1.2.0",
	Summary:    "Executes the commands queued since MULTI",
	Complexity: "Depends on the queued commands",
	Arity:      1,
	Flags:      command.NoScript | command.Loading | command.Stale | command.SkipSlowlog | command.Immediate,
	ACL:        command.CatTransaction,
	Route:      command.RouteLocal,
}

var discardSpec = command.Spec{
	Name:       "discard",
	Number:     76,
	Group:      command.GroupTransactions,
	Since:      "2.0.0",
	Summary:    "Discards the commands queued since MULTI",
	Complexity: "O(N), where N is the number of queued commands",
	Arity:      1,
	Flags: command.NoScript | command.Loading | command.Stale | command.Fast | command.AllowBusy |
		command.Immediate,
	ACL:   command.CatTransaction,
	Route: command.RouteLocal,
}

var watchSpec = command.Spec{
	Name:       "watch",
	Number:     233,
	Group:      command.GroupTransactions,
	Since:      "2.2.0",
	Summary:    "Makes the next EXEC fail if any of the keys is modified first",
	Complexity: "O(1) a key",
	Arity:      -2,
	Flags: command.NoScript | command.Loading | command.Stale | command.Fast | command.AllowBusy |
		command.Immediate,
	ACL: command.CatTransaction,
	Keys: []command.KeySpec{
		{Access: command.RO, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 1}},
	},
	Route: command.RouteLocal,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey, Multiple: true},
	},
}

var unwatchSpec = command.Spec{
	Name:       "unwatch",
	Number:     232,
	Group:      command.GroupTransactions,
	Since:      "2.2.0",
	Summary:    "Stops watching all keys",
	Complexity: "O(1)",
	Arity:      1,
	Flags:      command.NoScript | command.Loading | command.Stale | command.Fast | command.AllowBusy,
	ACL:        command.CatTransaction,
	Route:      command.RouteLocal,
}
