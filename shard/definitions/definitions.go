// Package definitions has the steps with which transactions read and change a shard's keyspace.Definitions, and
// functions that interpret that table. The programs are in package ft.
package definitions

import (
	"cmp"
	"fmt"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/schema"
)

// Stamp identifies a table.
type Stamp struct{ Generation, Digest uint64 }

// StampOf returns the stamp of a table.
func StampOf(table *keyspace.Definitions) Stamp { return Stamp{table.Generation(), table.Digest()} }

// Compare orders stamps by age. If shards disagree, the table with the highest stamp is the valid one. The digest only
// makes that choice the same everywhere.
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
	return indexes, nil
}
