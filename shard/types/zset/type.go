package zset

import (
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/datatype"
)

// Type describes sorted sets.
var Type = datatype.Descriptor{
	Name:     "zset",
	Commands: Commands,
	Maker: keyspace.Maker{
		Packed: func(content []byte) bool {
			return listpack.Valid(content) && listpack.Pack(content).Len() > 0 && validPack(content)
		},
		Table: func(ks *keyspace.Keyspace) keyspace.NamedObject { return newLarge(ks) },
	},
	PackedEncoding: datatype.Named("listpack"),
	RDB:            rdbCodec,
	RedisType:      3,
	Digest:         func(d *datatype.Digest, read datatype.Reader) { d.AddPairs(read("zrange", "0", "-1", "WITHSCORES")) },
}
