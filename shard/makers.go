package shard

import (
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types"
)

// Makers returns a constructor for each collection type. They are used to rebuild values during an import.
func Makers() *keyspace.Makers {
	var all keyspace.Makers
	for kind, t := range types.All() {
		all[kind] = t.Maker
	}
	return &all
}

var makers = Makers()
