package info

import (
	"fmt"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

var moduleSpec = command.Spec{
	Name:       "module",
	Number:     392,
	Group:      command.GroupServer,
	Since:      "4.0.0",
	Summary:    "Provided for compatibility; modules cannot be loaded",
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
	Summary:    "Describes the MODULE subcommands",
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
	Summary:    "Lists the built-in modules",
	Complexity: "O(N), where N is the number of modules",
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
	Summary:    "Not supported: Troupe cannot load modules",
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
	Summary:    "Not supported: Troupe cannot load modules",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Admin | command.NoScript | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "path", Type: command.ArgString},
		{Name: "configs", Type: command.ArgBlock, Token: "CONFIG", Optional: true, Multiple: true, MultipleToken: true,
			Args: []command.Arg{
				{Name: "name", Type: command.ArgString},
				{Name: "value", Type: command.ArgString},
			}},
		{Name: "args", Type: command.ArgString, Token: "ARGS", Optional: true, Multiple: true},
	},
}

var moduleUnloadSpec = command.Spec{
	Name:       "unload",
	Number:     520,
	Group:      command.GroupServer,
	Since:      "4.0.0",
	Summary:    "Not supported: Troupe cannot load modules",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.NoScript | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "name", Type: command.ArgString},
	},
}

// errNoModules starts with the text that Redis returns when enable-module-command is "no".
const errNoModules reply.Error = "ERR MODULE command not allowed. Troupe cannot run modules, because they depend on " +
	"Redis internals; use FUNCTION LOAD to add Lua code."

var moduleHelpLines = []string{
	"LIST",
	"    Lists the built-in module for vector sets. Troupe cannot load other modules.",
}

func moduleHelp(_ *session.Session, r *session.LocalCall) { handler.WriteHelp(r, moduleHelpLines) }

func moduleList(_ *session.Session, r *session.LocalCall) { handler.WriteModules(r.Out) }

func modulesSection(w *infoReport) {
	for _, m := range command.Modules() {
		w.field("module", fmt.Sprintf("name=%s,ver=%d", m.Name, m.Version))
	}
	writeIndexFields(w)
}
