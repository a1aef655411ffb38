// Package datatype defines the descriptor of a data type. Each data type's package exports one as Type, and package
// types lists them. docs/internals/data-types.md describes how to add a type.
package datatype

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// ModuleRedisType is the Descriptor.RedisType of every module's values.
const ModuleRedisType = 5

// Descriptor holds everything that code outside a data type's package needs to know about the type. The memory of a
// value needs no entry: a small value is measured by its record, and a large one by keyspace.Object.MemBytes.
type Descriptor struct {
	// Name is the reply of TYPE.
	Name string
	// Module is the module that has the type in Redis, if any.
	Module *command.ModuleSpec
	// Commands lists the type's commands and steps.
	Commands []engine.Command
	// Maker rebuilds values from a log, a replication stream, a shard move or an RDB file. Strings need none.
	Maker keyspace.Maker
	// PackedEncoding returns the reply of OBJECT ENCODING for a small collection with the given content. It is nil if
	// the type has no small collections.
	PackedEncoding func(content []byte) string
	// RDB reads and writes values in RDB files and DUMP payloads.
	RDB codec.Codec
	// RedisType is Redis's number for the type, with which the digest of a value starts.
	RedisType uint32
	// Digest adds a key's value to d in the same way as Redis's DEBUG DIGEST-VALUE.
	Digest func(d *Digest, read Reader)
	// DependsOnTime, if not nil, reports whether commands on the value in record r depend on the current time. Such a
	// value is not copied to the node that runs a script, because that node's clock may differ.
	DependsOnTime func(ks *keyspace.Keyspace, r data.Ref) bool
}

// Encoding returns the reply of OBJECT ENCODING for the collection in record r, which must have this type.
func (t *Descriptor) Encoding(ks *keyspace.Keyspace, r data.Ref) string {
	if o := ks.Object(r); o != nil {
		return o.Encoding()
	}
	return t.PackedEncoding(ks.Arena.Val(r))
}

// Named returns a Descriptor.PackedEncoding for a type whose small collections all have the same encoding.
func Named(encoding string) func([]byte) string { return func([]byte) string { return encoding } }
