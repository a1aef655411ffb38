package info

import (
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
)

var commandSpec = command.Spec{
	Name:       "command",
	Number:     56,
	Group:      command.GroupServer,
	Since:      "2.8.13",
	Summary:    "Returns details of all commands",
	Complexity: "O(N), where N is the number of commands",
	Arity:      -1,
	Flags:      command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Tips:       []string{"nondeterministic_output_order"},
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&commandCountSpec,
		&commandDocsSpec,
		&commandGetkeysSpec,
		&commandGetkeysandflagsSpec,
		&commandHelpSpec,
		&commandInfoSpec,
		&commandListSpec,
	},
}

var commandCountSpec = command.Spec{
	Name:       "count",
	Number:     57,
	Group:      command.GroupServer,
	Since:      "2.8.13",
	Summary:    "Returns the number of commands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
}

var commandDocsSpec = command.Spec{
	Name:       "docs",
	Number:     58,
	Group:      command.GroupServer,
	Since:      "7.0.0",
	Summary:    "Returns the documentation and arguments of commands",
	Complexity: "O(N), where N is the number of commands requested",
	Arity:      -2,
	Flags:      command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Tips:       []string{"nondeterministic_output_order"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "command-name", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

var commandGetkeysSpec = command.Spec{
	Name:       "getkeys",
	Number:     59,
	Group:      command.GroupServer,
	Since:      "2.8.13",
	Summary:    "Returns the keys among a command's arguments",
	Complexity: "O(N), where N is the number of arguments",
	Arity:      -3,
	Flags:      command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "command", Type: command.ArgString},
		{Name: "arg", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

var commandGetkeysandflagsSpec = command.Spec{
	Name:       "getkeysandflags",
	Number:     60,
	Group:      command.GroupServer,
	Since:      "7.0.0",
	Summary:    "Returns the keys among a command's arguments, with their access flags",
	Complexity: "O(N), where N is the number of arguments",
	Arity:      -3,
	Flags:      command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "command", Type: command.ArgString},
		{Name: "arg", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

var commandHelpSpec = command.Spec{
	Name:       "help",
	Number:     61,
	Group:      command.GroupServer,
	Since:      "5.0.0",
	Summary:    "Describes the COMMAND subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
}

var commandInfoSpec = command.Spec{
	Name:       "info",
	Number:     62,
	Group:      command.GroupServer,
	Since:      "2.8.13",
	Summary:    "Returns the arity, flags, key positions and categories of commands",
	Complexity: "O(N), where N is the number of commands requested",
	Arity:      -2,
	Flags:      command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Tips:       []string{"nondeterministic_output_order"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "command-name", Type: command.ArgString, Optional: true, Multiple: true},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Returns all commands if no name is given."},
	},
}

var commandListSpec = command.Spec{
	Name:       "list",
	Number:     63,
	Group:      command.GroupServer,
	Since:      "7.0.0",
	Summary:    "Lists command names, with an optional filter",
	Complexity: "O(N), where N is the number of commands",
	Arity:      -2,
	Flags:      command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Tips:       []string{"nondeterministic_output_order"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "filterby", Type: command.ArgOneOf, Token: "FILTERBY", Optional: true, Args: []command.Arg{
			{Name: "module-name", Type: command.ArgString, Token: "MODULE"},
			{Name: "category", Type: command.ArgString, Token: "ACLCAT"},
			{Name: "pattern", Type: command.ArgPattern, Token: "PATTERN"},
		}},
	},
}

func commandCount(s *session.Session, r *session.LocalCall) { s.Server.Table.WriteCount(r.Out) }

func commandDocs(s *session.Session, r *session.LocalCall) {
	s.Server.Table.WriteDocs(r.Out, r.Args[2:])
}

func commandGetkeys(s *session.Session, r *session.LocalCall) {
	s.Server.Table.WriteGetKeys(r.Out, r.Args[2:])
}

func commandGetkeysandflags(s *session.Session, r *session.LocalCall) {
	s.Server.Table.WriteGetKeysAndFlags(r.Out, r.Args[2:])
}

func commandHelp(_ *session.Session, r *session.LocalCall) {
	command.WriteCommandHelp(r.Out, r.Args[0])
}

// commandInfo implements COMMAND INFO, and COMMAND without arguments.
func commandInfo(s *session.Session, r *session.LocalCall) {
	s.Server.Table.WriteInfo(r.Out, r.Args[min(2, len(r.Args)):])
}

func commandList(s *session.Session, r *session.LocalCall) {
	s.Server.Table.WriteList(r.Out, r.Args[2:])
}
