package set

import (
	"github.com/troupedb/troupe/shard/data/intset"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Maker returns the constructors that rebuild sets received from another node. See keyspace.SnapshotScan.
func Maker() keyspace.Maker {
	return keyspace.Maker{
		Packed: func(content []byte) bool { return intset.Valid(content) && intset.Set(content).Len() > 0 },
		Table:  func(ks *keyspace.Keyspace) keyspace.NamedObject { return keyspace.NewDict(ks, keyspace.Set) },
	}
}
