package scripting

import (
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

var scriptSpec = command.Spec{
	Name:       "script",
	Number:     180,
	Group:      command.GroupScripting,
	Since:      "2.6.0",
	Summary:    "Manages the script cache and running scripts",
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
		&scriptShowSpec,
	},
}

var scriptDebugSpec = command.Spec{
	Name:       "debug",
	Number:     181,
	Group:      command.GroupScripting,
	Since:      "3.2.0",
	Summary:    "Sets the script debugging mode of this connection",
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
	Summary:    "Checks whether scripts are in the script cache",
	Complexity: "O(N), where N is the number of scripts given",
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
	Summary:    "Removes all scripts from the script cache",
	Complexity: "O(N), where N is the number of cached scripts",
	Arity:      -2,
	Flags:      command.NoScript,
	ACL:        command.CatScripting,
	Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "flush-type", Type: command.ArgOneOf, Since: "6.2.0", Optional: true, Args: []command.Arg{
			{Name: "async", Type: command.ArgPureToken, Token: "ASYNC"},
			{Name: "sync", Type: command.ArgPureToken, Token: "SYNC"},
		}},
	},
	History: []command.Change{
		{Since: "6.2.0", Description: "Adds the `ASYNC` and `SYNC` options."},
	},
}

var scriptHelpSpec = command.Spec{
	Name:       "help",
	Number:     184,
	Group:      command.GroupScripting,
	Since:      "5.0.0",
	Summary:    "Describes the SCRIPT subcommands",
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
	Summary:    "Kills the running script",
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
	Summary:    "Adds a script to the script cache without running it",
	Complexity: "O(N), where N is the number of bytes in the script",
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
	errScriptUnkillable  reply.Error = "UNKILLABLE Sorry the script already executed write commands against the " +
		"dataset. " +
		"You can either wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command."
)

var scriptHelpLines = []string{
	"DEBUG (YES|SYNC|NO)",
	"    Sets whether the next script is debugged, as with redis-cli --ldb. YES discards the script's",
	"    changes. SYNC keeps them, and holds the script's keys locked until it ends.",
	"EXISTS <sha1> [<sha1> ...]",
	"    Checks whether the script with each SHA1 is in the script cache.",
	"FLUSH [ASYNC|SYNC]",
	"    Removes all scripts. ASYNC and SYNC are equivalent, because the flush is immediate.",
	"KILL",
	"    Kills the scripts that have exceeded busy-reply-threshold or, if there are none,",
	"    the longest-running script. A script that has written cannot be killed.",
	"LOAD <script>",
	"    Adds a script to the script cache without running it, and returns its SHA1.",
	"SHOW <sha1>",
	"    Returns the source of a script in the script cache.",
}

func scriptHelp(_ *session.Session, r *session.LocalCall) { handler.WriteHelp(r, scriptHelpLines) }
