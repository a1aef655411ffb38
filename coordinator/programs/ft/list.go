package ft

import (
	"strings"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

var listSpec = command.Spec{
	Name:       "ft._list",
	Number:     897,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "2.0.0",
	Summary:    "Returns the names of all search indexes",
	Complexity: "O(N), where N is the number of indexes",
	Arity:      -1,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatAdmin | command.CatSlow | command.CatSearch,
	Route:      command.RouteBroadcast,
}

func list(t *saga.Tx) {
	if len(t.Args) > 2 { // The module ignores one argument.
		t.Out.Error(reply.WrongArity(t.Cmd.DisplayName()))
		return
	}
	var names []string
	for name := range lockTables(t).newest.All(keyspace.IndexDefinition) {
		names = append(names, name)
	}
	t.Out.Set(len(names))
	for _, name := range names {
		if strings.ContainsAny(name, "\r\n") {
			t.Out.BulkString(name)
		} else {
			t.Out.Simple(name)
		}
	}
}
