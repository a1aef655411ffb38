// Package bloom implements the BF commands of RedisBloom, with the same bits. A filter is a chain of layers, and gets a
// larger layer with a lower error rate whenever the newest one is full; see Almeida et al., "Scalable Bloom Filters".
package bloom

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/bytevalue"
)

// Kind is the kind of a Bloom filter. It is encoded in operations, and so must never change.
const Kind keyspace.Kind = 9

// Type describes Bloom filters.
var Type = bytevalue.Descriptor(&bytevalue.Type{
	Name: "MBbloom--", Version: 4, Module: command.BloomModule, Commands: Commands,
	Valid: valid, Stream: readRDB, Write: writeRDB,
})

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &addSpec, Run: add},
	{Spec: &cardSpec, Run: card},
	{Spec: &debugSpec, Run: debug},
	{Spec: &existsSpec, Run: exists},
	{Spec: &infoSpec, Run: info},
	{Spec: &insertSpec, Run: insert},
	{Spec: &loadchunkSpec, Run: loadchunk},
	{Spec: &maddSpec, Run: madd},
	{Spec: &mexistsSpec, Run: mexists},
	{Spec: &reserveSpec, Run: reserve},
	{Spec: &scandumpSpec, Run: scandump},
}
