package ft

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/schema"
)

var createSpec = command.Spec{
	Name:       "ft.create",
	Number:     895,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.0.0",
	Summary:    "Creates a search index on hashes or JSON documents",
	Complexity: "O(K) for K fields, followed by O(N) in the background for N keys",
	Arity:      -5,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatSearch,
	Route:      command.RouteBroadcast,
	Args: []command.Arg{
		{Name: "index", Type: command.ArgString},
		{Name: "option", Type: command.ArgString, Optional: true, Multiple: true},
		{Name: "field", Type: command.ArgString, Multiple: true},
	},
}

const (
	errDatabase    reply.Error = "Cannot create index on db != 0"
	errIndexExists reply.Error = "Index already exists"
)

func create(t *saga.Tx) error {
	if t.DB != 0 {
		return errDatabase
	}
	t.Mode().RestartIfLarge(len(t.Args) + argbuf.Size(t.Args))
	tables := lockTables(t)
	if definitions.HasIndex(tables.newest, string(t.Args[1])) {
		return errIndexExists
	}
	def, err := schema.Parse(t.Args[1:])
	if err != nil {
		return err
	}
	if err := CheckRead(t, def); err != nil {
		return err
	}
	if err := checkMove(t, tables.newest, def.Name); err != nil { // The index would hide an alias with its name.
		return err
	}
	return tables.storeIfAllowed(tables.newest.Apply(creation(t, tables.newest, def)))
}
