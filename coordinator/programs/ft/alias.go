package ft

import (
	"errors"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// An alias changes under the lock on all keys, and a query resolves it in definitions that are equal on all nodes. Each
// query therefore reads either the old index or the new one.

var (
	aliasAddSpec = aliasSpec("ft.aliasadd", 937, "Gives a search index another name", command.DenyOOM,
		stringArg("alias"), stringArg("index"))
	aliasUpdateSpec = aliasSpec("ft.aliasupdate", 938, "Adds an alias, or moves it to another search index",
		command.DenyOOM, stringArg("alias"), stringArg("index"))
	aliasDelSpec = aliasSpec("ft.aliasdel", 939, "Deletes an alias of a search index", 0, stringArg("alias"))
)

func aliasSpec(name string, number uint16, summary string, flags command.Flag, args ...command.Arg) command.Spec {
	return command.Spec{
		Name:       name,
		Number:     number,
		Group:      command.GroupModule,
		Module:     command.SearchModule,
		Since:      "1.0.0",
		Summary:    summary,
		Complexity: "O(N), where N is the size of all definitions",
		Arity:      1 + len(args),
		Flags:      command.Write | command.Module | flags,
		ACL:        command.CatWrite | command.CatSearch,
		Route:      command.RouteBroadcast,
		Args:       args,
	}
}

const (
	errAliasExists   reply.Error = "Alias already exists"
	errAliasMissing  reply.Error = "Alias does not exist"
	errAliasConflict reply.Error = "Alias conflicts with an existing index name"
	errAliasOfAlias  reply.Error = "Unknown index name (or name is an alias itself)"
	errNotAnAlias    reply.Error = "Alias does not belong to provided spec"
	errAliasOfEmpty  reply.Error = "ERR an index with an empty name cannot have an alias"
)

func addAlias(t *saga.Tx) error {
	return setAlias(t, func(table *keyspace.Definitions, alias string) error {
		switch _, exists := table.Get(keyspace.AliasDefinition, alias); {
		case definitions.HasIndex(table, alias):
			return errAliasConflict
		case exists:
			return errAliasExists
		}
		return nil
	})
}

func updateAlias(t *saga.Tx) error {
	return setAlias(t, func(table *keyspace.Definitions, alias string) error { return checkMove(t, table, alias) })
}

// setAlias makes the command's alias refer to its index, if check allows that.
func setAlias(t *saga.Tx, check func(table *keyspace.Definitions, alias string) error) error {
	if argbuf.Size(t.Args) > keyspace.MaxDefinitionBytes {
		return keyspace.ErrDefinitionsTooLarge
	}
	alias, index, tables := string(t.Args[1]), string(t.Args[2]), lockTables(t)
	def, err := findIndex(t, tables.newest, index)
	switch {
	case err != nil:
		return err
	case def.Name != index:
		return errAliasOfAlias
	case index == "":
		return errAliasOfEmpty
	}
	if err := check(tables.newest, alias); err != nil {
		return err
	}
	return tables.storeIfAllowed(tables.newest.With(keyspace.AliasDefinition, alias, index))
}

func deleteAlias(t *saga.Tx) error {
	alias, tables := string(t.Args[1]), lockTables(t)
	if err := checkRemoval(t, tables.newest, alias); err != nil {
		return err
	}
	tables.store(tables.newest.Without(keyspace.AliasDefinition, alias))
	return nil
}

// checkRemoval returns an error unless an alias exists, and the user may take it from its index.
func checkRemoval(t *saga.Tx, table *keyspace.Definitions, alias string) error {
	switch _, exists := table.Get(keyspace.AliasDefinition, alias); {
	case definitions.HasIndex(table, alias):
		return errNotAnAlias
	case !exists:
		return errAliasMissing
	}
	_, err := findIndex(t, table, alias)
	return err
}

// checkMove is like checkRemoval, but the alias need not exist.
func checkMove(t *saga.Tx, table *keyspace.Definitions, alias string) error {
	if err := checkRemoval(t, table, alias); !errors.Is(err, errAliasMissing) {
		return err
	}
	return nil
}
