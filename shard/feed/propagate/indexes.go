package propagate

import (
	"strings"

	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/lexicon"
	"github.com/troupedb/troupe/shard/search/schema"
)

// A snapshot cannot show whether a downstream server has the search module, and a server without it can still hold all
// keys. The commands on indexes therefore require nothing, and stay outside of transactions. Some have the leading
// underscore with which Redis 8 replicates them, because RediSearch 8.0.2 crashes if a master sends their public names.

// IndexChanges calls emit with the commands that turn the indexes of one table into those of another. They must run in
// database 0. Like those that the search module replicates, they succeed if the change has already been made.
func IndexChanges(from, to *keyspace.Definitions, emit func(name string, args ...[]byte)) error {
	kept, losesSynonyms := from, lexicon.LosingSynonyms(from, to)
	if to.Len() == 0 { // This spares a flush from copying the table for each index.
		kept = nil
	}
	for name, encoded := range from.All(keyspace.IndexDefinition) {
		next, _ := to.Get(keyspace.IndexDefinition, name)
		if !strings.HasPrefix(next, encoded) || losesSynonyms[name] { // An altered index has the old one as a prefix.
			emit("FT._DROPINDEXIFX", []byte(name))
			kept = definitions.WithoutIndex(kept, name)
		}
	}
	if err := schemaChanges(kept, to, emit); err != nil {
		return err
	}
	aliasChanges(kept, to, emit)
	lexicon.SynonymChanges(kept, to, func(name string, args ...[]byte) { emit("_"+name, args...) })
	lexicon.DictionaryChanges(from, to, emit)
	return nil
}

// schemaChanges creates and alters indexes. Each index in from must be in to, perhaps with more fields.
func schemaChanges(from, to *keyspace.Definitions, emit func(name string, args ...[]byte)) error {
	for name, encoded := range to.All(keyspace.IndexDefinition) {
		if previous, _ := from.Get(keyspace.IndexDefinition, name); previous == encoded {
			continue
		}
		def, err := schema.Decode(encoded)
		if err != nil {
			return err
		}
		def.HasSkipInitialScan = false // The server may already have keys that are newer than the index.
		create, alters := def.CreateArgs()
		if base := definitions.Index(from, name); base != nil {
			alters = def.AlterArgs(len(base.Fields))
		} else {
			emit("FT._CREATEIFNX", create...)
		}
		for _, args := range alters {
			emit("_FT._ALTERIFNX", args...)
		}
	}
	return nil
}

func aliasChanges(from, to *keyspace.Definitions, emit func(name string, args ...[]byte)) {
	for alias := range from.All(keyspace.AliasDefinition) {
		if _, exists := to.Get(keyspace.AliasDefinition, alias); !exists {
			emit("_FT._ALIASDELIFX", []byte(alias))
		}
	}
	for alias, index := range to.All(keyspace.AliasDefinition) {
		if previous, _ := from.Get(keyspace.AliasDefinition, alias); previous != index {
			emit("_FT.ALIASUPDATE", []byte(alias), []byte(index))
		}
	}
}

// emitIndexes emits the result of IndexChanges. Only the shard with slot 0 does so, because all have the same table.
func (c *call) emitIndexes(from, to *keyspace.Definitions) {
	if !c.ks.Covers(0) {
		return
	}
	err := IndexChanges(from, to, func(name string, args ...[]byte) { c.Add(feed.Trailing, 0, name, args...) })
	if err != nil {
		c.Break(err)
	}
}

// rebuildingIndexes returns the emit function for a flush or a swap, which also drops all indexes and creates those
// that remain. The search module would lose its indexes at the flush of any database, and does not notice a swap.
func rebuildingIndexes(name string) func(*call) {
	return func(c *call) {
		c.Add(feed.AllShards, c.key.DB, name, c.args[1:]...)
		c.emitIndexes(c.priorDefinitions, nil)
		c.emitIndexes(nil, c.ks.Definitions())
	}
}
