package cursors

import "github.com/troupedb/troupe/shard/command"

var cursorSpec = command.Spec{
	Name:       "ft.cursor",
	Number:     921,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.1.0",
	Summary:    "Reads or deletes a cursor of FT.AGGREGATE",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Flags:      command.Module,
	Route:      command.RouteLocal,
	Subs:       []*command.Spec{deleteSpec, collectSpec, readSpec},
}

var (
	readSpec = subcommand("read", 922, "Returns the next rows of a cursor", "O(N) for N rows",
		command.Arg{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true})
	deleteSpec  = subcommand("del", 923, "Deletes a cursor", "O(1)")
	collectSpec = subcommand("gc", 924, "Deletes the node's expired cursors", "O(N) for N cursors")
)

// subcommand returns a spec that excludes transactions and scripts, because they can be rolled back and run again,
// whereas a cursor only moves forward.
func subcommand(name string, number uint16, summary, complexity string, options ...command.Arg) *command.Spec {
	return &command.Spec{
		Name:       name,
		Number:     number,
		Group:      command.GroupModule,
		Module:     command.SearchModule,
		Since:      "1.1.0",
		Summary:    summary,
		Complexity: complexity,
		Arity:      -4,
		Flags:      command.ReadOnly | command.Module | command.NoScript | command.NoMulti,
		ACL:        command.CatRead | command.CatSearch,
		Route:      command.RouteLocal,
		Args: append([]command.Arg{
			{Name: "index", Type: command.ArgString}, {Name: "cursor", Type: command.ArgInteger},
		}, options...),
	}
}
