package str

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

const rdbString = 0

var rdbCodec = codec.Codec{
	Formats:   []codec.Format{{Type: rdbString, Version: 1, Read: readRDB}},
	TypeOf:    codec.Always(rdbString),
	Write:     writeRDB,
	WriteMore: writeMoreRDB,
}

func readRDB(d *codec.Decoder) {
	val := d.Text()
	if !d.Charge(len(val), len(val)) {
		return
	}
	if n, ok := num.ParseInt(val); ok {
		d.Ops = d.AppendInt(d.Ops, n)
		return
	}
	if len(val) <= codec.BatchBytes {
		d.Ops = d.AppendString(d.Ops, val)
		return
	}
	d.Open()
	for at := 0; at < len(val); at += codec.BatchBytes {
		d.Ops = keyspace.AppendBytes(d.Ops, at, val[at:min(len(val), at+codec.BatchBytes)])
		d.Flush()
	}
}

func writeRDB(e *codec.Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) (out []byte, more bool) {
	switch val := ks.Arena.Val(r); {
	case ks.IsInt(r):
		return e.Integer(dst, int64(binary.LittleEndian.Uint64(val))), false
	case len(val) > codec.MaxCompressed:
		return codec.AppendLength(dst, uint64(len(val))), true
	default:
		return e.Text(dst, val), false
	}
}

// writeMoreRDB continues a long string. The cursor's position is a byte offset.
func writeMoreRDB(_ *codec.Encoder, dst []byte, c *codec.Cursor, end int) (out []byte, more bool) {
	part := c.Text[c.Pos:]
	part = part[:min(end-len(dst), len(part))]
	c.Pos += uint64(len(part))
	return append(dst, part...), c.Pos < uint64(len(c.Text))
}
