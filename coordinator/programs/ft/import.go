package ft

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/keyspace"
)

// This file has the programs with which an import reads and replaces all indexes.

// getIndexesSpec describes ~getindexes, which replies with the newest table, for keyspace.DecodeDefinitions.
var getIndexesSpec = command.Spec{
	Name: "~getindexes", Number: 898, Group: command.GroupModule, Arity: 1,
	Flags: command.ReadOnly | command.Internal, Route: command.RouteBroadcast,
}

func getIndexes(t *saga.Tx) { t.Out.Bulk(lockTables(t).newest.Encode()) }

// setIndexesSpec describes ~setindexes <table>, which replaces all definitions with the result of
// keyspace.Definitions.Encode. It ignores the IDs and the previous definitions of indexes. An index that is unchanged
// is kept, and one that has only gained fields is altered.
var setIndexesSpec = command.Spec{
	Name: "~setindexes", Number: 899, Group: command.GroupModule, Arity: 2,
	Flags: command.Write | command.Internal, Route: command.RouteBroadcast,
}

func setIndexes(t *saga.Tx) error {
	t.Mode().RestartIfOnEventLoop()
	wanted, err := keyspace.DecodeDefinitions(t.Args[1])
	if err != nil {
		return err
	}
	indexes, err := definitions.Indexes(wanted)
	if err != nil {
		return err
	}
	tables := lockTables(t)
	changes := tables.newest.Entries()
	for i := range changes {
		changes[i].Value = ""
	}
	changes = append(changes, slices.DeleteFunc(wanted.Entries(), func(d keyspace.Definition) bool {
		return d.Kind == keyspace.PreviousIndexDefinition
	})...)
	for _, def := range indexes {
		if stored := definitions.Index(tables.newest, def.Name); stored != nil && def.Extends(stored) {
			def.ID = stored.ID
			changes = append(changes, alteration(tables.newest, def)...)
		} else {
			changes = append(changes, creation(t, tables.newest, def)...)
		}
	}
	next := tables.newest.Apply(changes)
	if next.Digest() == tables.newest.Digest() {
		next = tables.newest
	}
	return tables.storeIfAllowed(next)
}
