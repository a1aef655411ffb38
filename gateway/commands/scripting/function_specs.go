package scripting

import (
	"github.com/troupedb/troupe/shard/command"
)

var functionSpec = command.Spec{
	Name:       "function",
	Number:     89,
	Group:      command.GroupScripting,
	Since:      "7.0.0",
	Summary:    "Manages function libraries",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&functionDeleteSpec,
		&functionDumpSpec,
		&functionFlushSpec,
		&functionHelpSpec,
		&functionKillSpec,
		&functionListSpec,
		&functionLoadSpec,
		&functionRestoreSpec,
		&functionStatsSpec,
	},
}

var functionFlushSpec = command.Spec{
	Name:       "flush",
	Number:     90,
	Group:      command.GroupScripting,
	Since:      "7.0.0",
	Summary:    "Removes all libraries",
	Complexity: "O(N), where N is the number of functions removed",
	Arity:      -2,
	Flags:      command.Write | command.NoScript,
	ACL:        command.CatScripting,
	Tips:       []string{"request_policy:all_shards", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "flush-type", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "async", Type: command.ArgPureToken, Token: "ASYNC"},
			{Name: "sync", Type: command.ArgPureToken, Token: "SYNC"},
		}},
	},
}

var functionHelpSpec = command.Spec{
	Name:       "help",
	Number:     91,
	Group:      command.GroupScripting,
	Since:      "7.0.0",
	Summary:    "Describes the FUNCTION subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	ACL:        command.CatScripting,
	Route:      command.RouteLocal,
}

var functionListSpec = command.Spec{
	Name:       "list",
	Number:     92,
	Group:      command.GroupScripting,
	Since:      "7.0.0",
	Summary:    "Lists the libraries and their functions",
	Complexity: "O(N), where N is the number of functions",
	Arity:      -2,
	Flags:      command.NoScript,
	ACL:        command.CatScripting,
	Tips:       []string{"nondeterministic_output_order"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "library-name-pattern", Type: command.ArgString, Token: "LIBRARYNAME", Optional: true},
		{Name: "withcode", Type: command.ArgPureToken, Token: "WITHCODE", Optional: true},
	},
}

var functionDeleteSpec = command.Spec{
	Name:       "delete",
	Number:     512,
	Group:      command.GroupScripting,
	Since:      "7.0.0",
	Summary:    "Removes a library and its functions",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Write | command.NoScript,
	ACL:        command.CatScripting,
	Tips:       []string{"request_policy:all_shards", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "library-name", Type: command.ArgString},
	},
}

var functionDumpSpec = command.Spec{
	Name:       "dump",
	Number:     513,
	Group:      command.GroupScripting,
	Since:      "7.0.0",
	Summary:    "Serializes all libraries for FUNCTION RESTORE",
	Complexity: "O(N), where N is the number of functions",
	Arity:      2,
	Flags:      command.NoScript,
	ACL:        command.CatScripting,
	Route:      command.RouteLocal,
}

var functionKillSpec = command.Spec{
	Name:       "kill",
	Number:     514,
	Group:      command.GroupScripting,
	Since:      "7.0.0",
	Summary:    "Kills the running function",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.NoScript | command.AllowBusy,
	ACL:        command.CatScripting,
	Tips:       []string{"request_policy:all_shards", "response_policy:one_succeeded"},
	Route:      command.RouteLocal,
}

var functionLoadSpec = command.Spec{
	Name:       "load",
	Number:     515,
	Group:      command.GroupScripting,
	Since:      "7.0.0",
	Summary:    "Loads a library",
	Complexity: "O(N), where N is the number of bytes in the library",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.NoScript,
	ACL:        command.CatScripting,
	Tips:       []string{"request_policy:all_shards", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "replace", Type: command.ArgPureToken, Token: "REPLACE", Optional: true},
		{Name: "function-code", Type: command.ArgString},
	},
}

var functionRestoreSpec = command.Spec{
	Name:       "restore",
	Number:     516,
	Group:      command.GroupScripting,
	Since:      "7.0.0",
	Summary:    "Loads the libraries in a FUNCTION DUMP payload",
	Complexity: "O(N), where N is the number of functions given",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.NoScript,
	ACL:        command.CatScripting,
	Tips:       []string{"request_policy:all_shards", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "serialized-value", Type: command.ArgString},
		{Name: "policy", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "flush", Type: command.ArgPureToken, Token: "FLUSH"},
			{Name: "append", Type: command.ArgPureToken, Token: "APPEND"},
			{Name: "replace", Type: command.ArgPureToken, Token: "REPLACE"},
		}},
	},
}

var functionStatsSpec = command.Spec{
	Name:       "stats",
	Number:     517,
	Group:      command.GroupScripting,
	Since:      "7.0.0",
	Summary:    "Returns the running function, and the number of libraries and functions",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.NoScript | command.AllowBusy,
	ACL:        command.CatScripting,
	Tips:       []string{"nondeterministic_output", "request_policy:all_shards", "response_policy:special"},
	Route:      command.RouteLocal,
}
