package list

import (
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/datatype"
)

// Type describes lists.
var Type = datatype.Descriptor{
	Name:     "list",
	Commands: Commands,
	Maker: keyspace.Maker{
		Packed: func(content []byte) bool { return listpack.Valid(content) && listpack.Pack(content).Len() > 0 },
		List:   func(fill int) keyspace.ListObject { return New(fill) },
	},
	PackedEncoding: datatype.Named("listpack"),
	RDB:            rdbCodec,
	RedisType:      1,
	Digest: func(d *datatype.Digest, read datatype.Reader) {
		reply.Elements(read("lrange", "0", "-1"), func(v reply.Value) { d.Mix(v.Bulk) })
	},
}
