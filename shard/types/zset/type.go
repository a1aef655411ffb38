package zset

import (
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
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
	Digest:         digest,
}

// digest adds each member and its score to d.
func digest(d *datatype.Digest, read datatype.Reader) {
	var element datatype.Digest
	isScore := false
	reply.Elements(read("zrange", "0", "-1", "WITHSCORES"), func(v reply.Value) {
		if isScore {
			score, _ := num.ParseFloat(v.Bulk) // ZRANGE has formatted it.
			element.Mix(num.AppendShortest(nil, score))
			d.Add(element[:])
		} else {
			element = datatype.Digest{}
			element.Mix(v.Bulk)
		}
		isScore = !isScore
	})
}
