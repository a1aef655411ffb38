package stream

import (
	"bytes"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/datatype"
)

// Type describes streams.
var Type = datatype.Descriptor{
	Name:          "stream",
	Commands:      Commands,
	Maker:         keyspace.Maker{Table: func(ks *keyspace.Keyspace) keyspace.NamedObject { return newStream(ks) }},
	RDB:           rdbCodec,
	RedisType:     6,
	Digest:        digest,
	DependsOnTime: func(*keyspace.Keyspace, data.Ref) bool { return true },
}

// digest mixes the entries of a stream into d.
func digest(d *datatype.Digest, read datatype.Reader) {
	entries, rest := reply.Parse(read("xrange", "-", "+"))
	for range entries.Len {
		var v reply.Value
		_, rest = reply.Parse(rest)
		v, rest = reply.Parse(rest)
		d.Mix(bytes.Replace(v.Bulk, []byte{'-'}, []byte{'.'}, 1))
		fields, after := reply.Parse(rest)
		for rest = after; fields.Len > 0; fields.Len-- {
			v, rest = reply.Parse(rest)
			d.Mix(v.Bulk)
		}
	}
}
