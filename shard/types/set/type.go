package set

import (
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/datatype"
)

// Type describes sets.
var Type = datatype.Descriptor{
	Name:     "set",
	Commands: Commands,
	Maker: keyspace.Maker{
		Packed: validPacked,
		Table:  func(ks *keyspace.Keyspace) keyspace.NamedObject { return keyspace.NewDict(ks, keyspace.Set) },
	},
	PackedEncoding: packedEncoding,
	RDB:            rdbCodec,
	RedisType:      2,
	Digest: func(d *datatype.Digest, read datatype.Reader) {
		reply.Elements(read("smembers"), func(v reply.Value) { d.Add(v.Bulk) })
	},
}
