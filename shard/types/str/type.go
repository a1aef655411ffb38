package str

import (
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/datatype"
)

// Type describes strings.
var Type = datatype.Descriptor{
	Name:      "string",
	Commands:  Commands,
	RDB:       rdbCodec,
	RedisType: 0,
	Digest: func(d *datatype.Digest, read datatype.Reader) {
		value, _ := reply.Parse(read("get"))
		d.Mix(value.Bulk)
	},
}
