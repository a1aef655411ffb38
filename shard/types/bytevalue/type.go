package bytevalue

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types/datatype"
)

// Type describes a data type of a module whose values are byte values.
type Type struct {
	// Name is the reply of TYPE, and the name in the module ID of an RDB value.
	Name string
	// Version is the version in that ID. It is the only one that is read.
	Version  int
	Module   *command.ModuleSpec
	Commands []engine.Command
	// Valid reports whether commands can safely use val, which may be forged; see keyspace.Maker.Bytes.
	Valid func(val []byte) bool
	// Read decodes the items between the module ID and the end marker, and returns the value, which is then passed to
	// Valid. It must build the value with Append, or call Decoder.CheckFits before it allocates.
	Read func(d *codec.Decoder) (val []byte)
	// Stream replaces Read for a type whose values can be too large to build in memory. It writes the value with
	// Decoder.PutBytes and Decoder.CopyModuleText, and reports whether Valid would accept it.
	Stream func(d *codec.Decoder) (valid bool)
	// Write passes all of those items to w. For a large value it is called once for each piece of the output.
	Write func(w *Writer, val []byte)
}

// Descriptor returns the type's descriptor.
func Descriptor(t *Type) datatype.Descriptor {
	return datatype.Descriptor{
		Name:           t.Name,
		Module:         t.Module,
		Commands:       t.Commands,
		Maker:          keyspace.Maker{Bytes: t.Valid},
		PackedEncoding: datatype.Named("raw"),
		RDB: codec.Codec{
			Formats: []codec.Format{
				{Type: codec.TypeModule, Module: t.Name, Version: codec.FirstWithModules, Read: t.readRDB},
			},
			TypeOf:    codec.Always(codec.TypeModule),
			Write:     t.writeRDB,
			WriteMore: t.writeMoreRDB,
		},
		RedisType: datatype.ModuleRedisType,
		Digest:    t.digest,
	}
}

// digest covers the whole value. Redis leaves it out, which would hide any difference between two copies. It hashes the
// RDB form, because the layout in memory need not survive a reload.
func (t *Type) digest(d *datatype.Digest, read datatype.Reader) {
	const prefixBytes = 9 // In an image, the expiry and the form precede the value's length.
	image, _ := reply.Parse(read("~image"))
	_, lengthBytes := binary.Uvarint(image.Bulk[prefixBytes:])
	value := codec.Cursor{Text: image.Bulk[prefixBytes+lengthBytes:]}
	encoded, _ := t.writeMoreRDB(&codec.Encoder{NoCompression: true}, nil, &value, math.MaxInt)
	d.Mix(encoded)
}
