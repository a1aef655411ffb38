package ft

import (
	"bytes"
	"maps"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/schema"
)

// This file has the programs with which an import reads and replaces all indexes.

// getIndexesSpec describes ~getindexes, which replies with the newest table, for keyspace.DecodeDefinitions.
var getIndexesSpec = command.Spec{
	Name: "~getindexes", Number: 898, Group: command.GroupModule, Arity: 1,
	Flags: command.ReadOnly | command.Internal, Route: command.RouteBroadcast,
}

func getIndexes(t *saga.Tx) { t.Out.Bulk(lockTables(t).newest.Encode()) }

// setIndexesSpec describes ~setindexes [<index> ...], which replaces all indexes with the given results of
// schema.Index.Encode. It ignores their IDs, and keeps each index whose definition is unchanged.
var setIndexesSpec = command.Spec{
	Name: "~setindexes", Number: 899, Group: command.GroupModule, Arity: -1,
	Flags: command.Write | command.Internal, Route: command.RouteBroadcast,
}

func setIndexes(t *saga.Tx) error {
	t.Mode().RestartIfOnEventLoop()
	missing := map[string]*schema.Index{}
	for _, encoded := range t.Args[1:] {
		def, err := schema.Decode(string(encoded))
		if err != nil {
			return err
		}
		missing[def.Name] = def
	}
	tables := lockTables(t)
	next := tables.newest
	for name, encoded := range tables.newest.All(keyspace.IndexDefinition) {
		if def := missing[name]; def != nil && hasDefinition(encoded, def) {
			delete(missing, name)
		} else {
			next = next.Without(keyspace.IndexDefinition, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		var err error
		next, err = withIndex(t, next, missing[name])
		if err != nil {
			return err
		}
	}
	tables.store(next)
	return nil
}

// hasDefinition reports whether an encoded index equals def, apart from its ID.
func hasDefinition(encoded string, def *schema.Index) bool {
	stored, err := schema.Decode(encoded)
	return err == nil && slices.EqualFunc(stored.Args(), def.Args(), bytes.Equal)
}
