package hash

import (
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/datatype"
)

// Type describes hashes.
var Type = datatype.Descriptor{
	Name:     "hash",
	Commands: Commands,
	Maker: keyspace.Maker{
		Packed: func(content []byte) bool {
			return listpack.Valid(content) && listpack.Pack(content).Len() > 0 && listpack.Pack(content).Len()%2 == 0
		},
		Table: func(ks *keyspace.Keyspace) keyspace.NamedObject { return keyspace.NewDict(ks, keyspace.Hash) },
	},
	PackedEncoding: datatype.Named("listpack"),
	RDB:            rdbCodec,
	RedisType:      4,
	Digest:         func(d *datatype.Digest, read datatype.Reader) { d.AddPairs(read("hgetall")) },
}
