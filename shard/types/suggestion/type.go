// Package suggestion implements the suggestion dictionaries of RediSearch, which complete prefixes. They are ordinary
// keys and have nothing to do with indexes. A dictionary is always a large value, which wraps a completion.Trie.
package suggestion

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/datatype"
)

// Kind is the kind of a dictionary. It is encoded in operations, and so must never change.
const Kind keyspace.Kind = 15

const typeName = "trietype0"

// Type describes suggestion dictionaries.
var Type = datatype.Descriptor{
	Name:      typeName,
	Module:    command.SearchModule,
	Commands:  Commands,
	Maker:     keyspace.Maker{Table: func(ks *keyspace.Keyspace) keyspace.NamedObject { return newDictionary(ks) }},
	RDB:       rdbCodec,
	RedisType: datatype.ModuleRedisType,
	Digest:    func(d *datatype.Digest, read datatype.Reader) { d.Mix(read(stepDigestSpec.Name)) },
}

// Commands lists the commands and steps that this package implements.
var Commands = []engine.Command{
	{Spec: &stepDigestSpec, Run: stepDigest},
	{Spec: &sugaddSpec, Run: sugadd},
	{Spec: &sugdelSpec, Run: sugdel},
	{Spec: &suggetSpec, Run: sugget},
	{Spec: &suglenSpec, Run: suglen},
}

// keySpecs serves all commands, because the module declares the key as read and written even for those that only read.
var keySpecs = command.Key1(command.RW | command.Access | command.Update)

// noEvent is the empty set of event classes, because the module sends no keyspace events.
const noEvent engine.Class = 0

// bytesPerElement is the number of bytes that count as one element in an estimate of work.
const bytesPerElement = 256

// errArity is the error for too many arguments.
func errArity(name string) error {
	return reply.Error("ERR wrong number of arguments for '" + name + "' command")
}

// ~sugdigest <key> replies with a hash of all entries.
var stepDigestSpec = command.Spec{
	Name: "~sugdigest", Number: 959, Group: command.GroupModule, Arity: 2, Flags: command.ReadOnly | command.Internal,
	Keys: command.Key1(command.RO | command.Access), Route: command.RouteSingle,
}

func stepDigest(c *engine.Ctx) {
	d, ok := find(c)
	if !ok || c.ExceedsBudget(d.Len()+int(d.MemBytes()/bytesPerElement)) {
		return
	}
	var digest datatype.Digest
	d.Parts(nil, func(name, val []byte) bool {
		digest.Mix(name)
		digest.Mix(val)
		return true
	})
	c.Out.Bulk(digest[:])
}
