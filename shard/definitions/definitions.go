// Package definitions has the steps with which transactions read and change a shard's keyspace.Definitions, and
// functions that interpret that table. The programs are in package ft.
package definitions

import (
	"cmp"
	"fmt"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/lexicon"
	"github.com/troupedb/troupe/shard/search/schema"
)

// Stamp identifies a table.
type Stamp struct{ Generation, Digest uint64 }

// StampOf returns the stamp of a table.
func StampOf(table *keyspace.Definitions) Stamp { return Stamp{table.Generation(), table.Digest()} }

// Compare orders stamps from oldest to newest. If shards disagree, the table with the highest stamp is the valid one.
// The digest only makes that choice the same everywhere.
func (s Stamp) Compare(other Stamp) int {
	return cmp.Or(cmp.Compare(s.Generation, other.Generation), cmp.Compare(s.Digest, other.Digest))
}

// Indexes decodes the indexes of a table, in the order of their names. The table need not be trusted.
func Indexes(table *keyspace.Definitions) (indexes []*schema.Index, _ error) {
	for name, encoded := range table.All(keyspace.IndexDefinition) {
		def, err := schema.Decode(encoded)
		if err != nil {
			return nil, fmt.Errorf("index %.100q: %w", name, err)
		}
		if def.Name != name {
			return nil, fmt.Errorf("index %.100q is stored under the name %.100q", def.Name, name)
		}
		indexes = append(indexes, def)
	}
	return indexes, cmp.Or(checkReferences(table), lexicon.Validate(table))
}

// checkReferences checks the aliases and the previous definitions of a table against its indexes.
func checkReferences(table *keyspace.Definitions) error {
	for alias, index := range table.All(keyspace.AliasDefinition) {
		if !HasIndex(table, index) {
			return fmt.Errorf("alias %.100q refers to the missing index %.100q", alias, index)
		}
	}
	for name, encoded := range table.All(keyspace.PreviousIndexDefinition) {
		def := Index(table, name)
		previous, err := schema.Decode(encoded)
		if err != nil || def == nil || !def.Extends(previous) {
			return fmt.Errorf("index %.100q does not match its previous definition", name)
		}
	}
	return nil
}

// HasIndex reports whether name belongs to an index, as opposed to an alias or to nothing.
func HasIndex(table *keyspace.Definitions, name string) bool {
	_, exists := table.Get(keyspace.IndexDefinition, name)
	return exists
}

// Index decodes the index with the given name. It returns nil if that is missing or invalid.
func Index(table *keyspace.Definitions, name string) *schema.Index {
	encoded, _ := table.Get(keyspace.IndexDefinition, name)
	def, _ := schema.Decode(encoded)
	return def
}

// Resolve returns the name of the index that an alias refers to, and any other name unchanged. As in Redis, an index
// hides an older alias with the same name.
func Resolve(table *keyspace.Definitions, name string) string {
	if index, isAlias := table.Get(keyspace.AliasDefinition, name); isAlias && !HasIndex(table, name) {
		return index
	}
	return name
}

// WithoutIndex returns a table that lacks an index and everything that belongs to it.
func WithoutIndex(table *keyspace.Definitions, name string) *keyspace.Definitions {
	deletions := []keyspace.Definition{
		{Kind: keyspace.IndexDefinition, Name: name}, {Kind: keyspace.PreviousIndexDefinition, Name: name},
	}
	for alias, index := range table.All(keyspace.AliasDefinition) {
		if index == name {
			deletions = append(deletions, keyspace.Definition{Kind: keyspace.AliasDefinition, Name: alias})
		}
	}
	return lexicon.SynonymsOf(table.Apply(deletions), name).Drop()
}

// InUse returns the encoded definition that queries on an index use.
func InUse(table *keyspace.Definitions, name string) string {
	previous, _ := table.Get(keyspace.PreviousIndexDefinition, name)
	latest, _ := table.Get(keyspace.IndexDefinition, name)
	return cmp.Or(previous, latest)
}
