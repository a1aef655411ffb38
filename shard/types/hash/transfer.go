package hash

import (
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Maker returns the constructors that rebuild hashes received from another node. See keyspace.SnapshotScan.
func Maker() keyspace.Maker {
	return keyspace.Maker{
		Packed: func(content []byte) bool {
			return listpack.Valid(content) && listpack.Pack(content).Len() > 0 && listpack.Pack(content).Len()%2 == 0
		},
		Table: func(ks *keyspace.Keyspace) keyspace.NamedObject { return keyspace.NewDict(ks, keyspace.Hash) },
	}
}
