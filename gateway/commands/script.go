package commands

import (
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

var scriptSpec = command.Spec{
	Name:       "script",
	Number:     180,
	Group:      command.GroupScripting,
	Since:      "2.6.0",
	Summary:    "Keeps scripts",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&scriptDebugSpec,
		&scriptExistsSpec,
		&scriptFlushSpec,
		&scriptHelpSpec,
		&scriptKillSpec,
		&scriptLoadSpec,
	},
}

var scriptDebugSpec = command.Spec{
	Name:       "debug",
	Number:     181,
	Group:      command.GroupScripting,
	Since:      "3.2.0",
	Summary:    "Chooses how the scripts of this connection are debugged",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.NoScript,
	ACL:        command.CatScripting,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "mode", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "yes", Type: command.ArgPureToken, Token: "YES"},
			{Name: "sync", Type: command.ArgPureToken, Token: "SYNC"},
			{Name: "no", Type: command.ArgPureToken, Token: "NO"},
		}},
	},
}

var scriptExistsSpec = command.Spec{
	Name:       "exists",
	Number:     182,
	Group:      command.GroupScripting,
	Since:      "2.6.0",
	Summary:    "Which scripts the server knows",
	Complexity: "O(N), N the scripts named",
	Arity:      -3,
	Flags:      command.NoScript,
	ACL:        command.CatScripting,
	Tips:       []string{"request_policy:all_shards", "response_policy:agg_logical_and"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "sha1", Type: command.ArgString, Multiple: true},
	},
}

var scriptFlushSpec = command.Spec{
	Name:       "flush",
	Number:     183,
	Group:      command.GroupScripting,
	Since:      "2.6.0",
	Summary:    "Forgets all scripts",
	Complexity: "O(N), N the scripts known",
	Arity:      -2,
	Flags:      command.NoScript,
	ACL:        command.CatScripting,
	Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "async", Type: command.ArgOneOf, Since: "6.2.0", Optional: true, Args: []command.Arg{
			{Name: "async", Type: command.ArgPureToken, Token: "ASYNC"},
			{Name: "sync", Type: command.ArgPureToken, Token: "SYNC"},
		}},
	},
	History: []command.Change{
		{Since: "6.2.0", What: "Takes `ASYNC` and `SYNC`."},
	},
}

var scriptHelpSpec = command.Spec{
	Name:       "help",
	Number:     184,
	Group:      command.GroupScripting,
	Since:      "5.0.0",
	Summary:    "What SCRIPT can do",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	ACL:        command.CatScripting,
	Route:      command.RouteLocal,
}

var scriptKillSpec = command.Spec{
	Name:       "kill",
	Number:     185,
	Group:      command.GroupScripting,
	Since:      "2.6.0",
	Summary:    "Stops the script that runs now",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.NoScript | command.AllowBusy,
	ACL:        command.CatScripting,
	Tips:       []string{"request_policy:all_shards", "response_policy:one_succeeded"},
	Route:      command.RouteLocal,
}

var scriptLoadSpec = command.Spec{
	Name:       "load",
	Number:     186,
	Group:      command.GroupScripting,
	Since:      "2.6.0",
	Summary:    "Teaches the server a script without running it",
	Complexity: "O(N), N the script's bytes",
	Arity:      3,
	Flags:      command.NoScript | command.Stale,
	ACL:        command.CatScripting,
	Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "script", Type: command.ArgString},
	},
}

const (
	errScriptFlushOption reply.Error = "ERR SCRIPT FLUSH only support SYNC|ASYNC option"
	errScriptNotBusy     reply.Error = "NOTBUSY No scripts in execution right now."
	errScriptUnkillable  reply.Error = "UNKILLABLE Sorry the script already executed write commands against the dataset. " +
		"You can either wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command."
)

var scriptHelpLines = []string{
	"DEBUG (YES|SYNC|NO)",
	"    Chooses whether the next script is debugged, as by redis-cli --ldb. With YES its changes",
	"    are not kept. With SYNC they are, and its keys stay locked until it ends.",
	"EXISTS <sha1> [<sha1> ...]",
	"    For each SHA1, whether the server knows that script.",
	"FLUSH [ASYNC|SYNC]",
	"    Forgets all scripts. Both modes are the same, as this takes no time.",
	"KILL",
	"    Ends the scripts that run for longer than busy-reply-threshold, or if none",
	"    does, the one that runs for the longest; but none that has written.",
	"LOAD <script>",
	"    Teaches the server a script without running it. Answers its SHA1.",
}

func scriptHelp(_ *session.Session, r *session.LocalCall) { writeHelp(r, scriptHelpLines) }
