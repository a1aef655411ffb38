package shard

import (
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/hash"
	"github.com/troupedb/troupe/shard/types/list"
	"github.com/troupedb/troupe/shard/types/set"
	"github.com/troupedb/troupe/shard/types/stream"
	"github.com/troupedb/troupe/shard/types/zset"
)

// Makers returns a constructor for each collection type. They are used to rebuild values during an import.
func Makers() *keyspace.Makers {
	return &keyspace.Makers{
		keyspace.Hash:      hash.Maker(),
		keyspace.List:      list.Maker(),
		keyspace.Set:       set.Maker(),
		keyspace.SortedSet: zset.Maker(),
		keyspace.Stream:    stream.Maker(),
	}
}

var makers = Makers()
