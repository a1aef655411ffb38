package ft

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/schema"
)

// Altering an index takes two transactions. FT.ALTER stores the new definition beside the previous one, so that the
// nodes build a second index while queries use the first. ~finishalter deletes the previous definition once all nodes
// are done, which switches all queries at the same moment. Alterations runs it.

var alterSpec = command.Spec{
	Name:       "ft.alter",
	Number:     940,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.0.0",
	Summary:    "Adds fields to a search index",
	Complexity: "O(K) for K fields, followed by O(N) in the background for N keys",
	Arity:      -5,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatSearch,
	Route:      command.RouteBroadcast,
	Args: []command.Arg{
		stringArg("index"), optionArg("SKIPINITIALSCAN"),
		{Name: "schema", Type: command.ArgPureToken, Token: "SCHEMA"},
		{Name: "add", Type: command.ArgPureToken, Token: "ADD"},
		{Name: "field", Type: command.ArgString, Multiple: true},
	},
}

func alter(t *saga.Tx) error {
	t.Mode().RestartIfLarge(len(t.Args) + argbuf.Size(t.Args))
	tables := lockTables(t)
	def, err := findIndex(t, tables.newest, string(t.Args[1]))
	if err != nil {
		return err
	}
	def, err = def.Alter(t.Args[2:])
	if err != nil {
		return err
	}
	if onAlter := t.Env().OnAlter; onAlter != nil {
		t.HoldReply(alterSpec.Name+" "+def.Name, onAlter(def.Name))
	}
	return tables.storeIfAllowed(tables.newest.Apply(alteration(tables.newest, def)))
}

// finishAlterSpec describes ~finishalter <index>, which replies with OK if queries now use the latest definition.
var finishAlterSpec = command.Spec{
	Name: "~finishalter", Number: 941, Group: command.GroupModule, Arity: 2,
	Flags: command.Write | command.Internal, Route: command.RouteBroadcast,
}

const errStillBuilding reply.Error = "ERR the altered index is still being built"

func finishAlter(t *saga.Tx) error {
	t.Mode().RestartIfOnEventLoop()
	def, info, err := readInfo(t)
	switch {
	case err != nil || info.Altering == 0:
		return err
	case info.Backfills > 0:
		return errStillBuilding
	}
	tables := lockTables(t)
	if latest, _ := tables.newest.Get(keyspace.IndexDefinition, def.Name); latest != def.Encode() {
		return errStillBuilding // The index has changed again.
	}
	tables.store(tables.newest.Without(keyspace.PreviousIndexDefinition, def.Name))
	return nil
}

// readInfo returns what FT.INFO would show for the index that the command names.
func readInfo(t *saga.Tx) (def *schema.Index, info call.Info, err error) {
	q := newQuery(t, nil)
	q.useInfo = func(d *schema.Index, in *call.Info) { def, info = d, *in }
	err = q.run()
	return def, info, err
}
