package commands

import (
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

var moduleSpec = command.Spec{
	Name:       "module",
	Number:     392,
	Group:      command.GroupServer,
	Since:      "4.0.0",
	Summary:    "Modules, of which there are none",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&moduleHelpSpec,
		&moduleListSpec,
		&moduleLoadSpec,
		&moduleLoadexSpec,
		&moduleUnloadSpec,
	},
}

var moduleHelpSpec = command.Spec{
	Name:       "help",
	Number:     393,
	Group:      command.GroupServer,
	Since:      "5.0.0",
	Summary:    "What MODULE can do",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Route:      command.RouteLocal,
}

var moduleListSpec = command.Spec{
	Name:       "list",
	Number:     394,
	Group:      command.GroupServer,
	Since:      "4.0.0",
	Summary:    "The modules that are loaded",
	Complexity: "O(N), N the modules",
	Arity:      2,
	Flags:      command.Admin | command.NoScript,
	Tips:       []string{"nondeterministic_output_order"},
	Route:      command.RouteLocal,
}

var moduleLoadSpec = command.Spec{
	Name:       "load",
	Number:     518,
	Group:      command.GroupServer,
	Since:      "4.0.0",
	Summary:    "Refused: no node can load a module",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Admin | command.NoScript | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "path", Type: command.ArgString},
		{Name: "arg", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

var moduleLoadexSpec = command.Spec{
	Name:       "loadex",
	Number:     519,
	Group:      command.GroupServer,
	Since:      "7.0.0",
	Summary:    "Refused: no node can load a module",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Admin | command.NoScript | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "path", Type: command.ArgString},
		{Name: "configs", Type: command.ArgBlock, Token: "CONFIG", Optional: true, Multiple: true, MultipleToken: true, Args: []command.Arg{
			{Name: "name", Type: command.ArgString},
			{Name: "value", Type: command.ArgString},
		}},
		{Name: "args", Type: command.ArgBlock, Token: "ARGS", Optional: true, Multiple: true, Args: []command.Arg{
			{Name: "arg", Type: command.ArgString},
		}},
	},
}

var moduleUnloadSpec = command.Spec{
	Name:       "unload",
	Number:     520,
	Group:      command.GroupServer,
	Since:      "4.0.0",
	Summary:    "Refused: no module is loaded",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.NoScript | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "name", Type: command.ArgString},
	},
}

// errNoModules begins as the error of a Redis does whose enable-module-command is no.
const errNoModules reply.Error = "ERR MODULE command not allowed. Troupe cannot run modules, which are made for the inside of " +
	"redis-server; FUNCTION LOAD takes code in Lua."

var moduleHelpLines = []string{
	"LIST",
	"    The modules that are loaded. There are none: no node can load one.",
}

func moduleHelp(_ *session.Session, r *session.LocalCall) { writeHelp(r, moduleHelpLines) }

func moduleList(_ *session.Session, r *session.LocalCall) { r.Out.Array(0) }
