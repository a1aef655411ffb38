package propagate

import (
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/schema"
)

// A snapshot cannot show whether a downstream server has the search module, and a server without it can still hold all
// keys. The commands on indexes therefore require nothing, and stay outside of transactions.

// IndexChanges calls emit with the commands that turn the indexes of one table into those of another. They must run in
// database 0. Like those that the search module replicates, they succeed if the change has already been made.
func IndexChanges(from, to *keyspace.Definitions, emit func(name string, args ...[]byte)) error {
	for name, encoded := range from.All(keyspace.IndexDefinition) {
		if next, _ := to.Get(keyspace.IndexDefinition, name); next != encoded {
			emit("FT._DROPINDEXIFX", []byte(name))
		}
	}
	for name, encoded := range to.All(keyspace.IndexDefinition) {
		if previous, _ := from.Get(keyspace.IndexDefinition, name); previous == encoded {
			continue
		}
		def, err := schema.Decode(encoded)
		if err != nil {
			return err
		}
		def.HasSkipInitialScan = false // The server may already have keys that are newer than the index.
		emit("FT._CREATEIFNX", def.Args()...)
	}
	return nil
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
