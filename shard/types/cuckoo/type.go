// Package cuckoo implements the CF commands of RedisBloom, with the same bytes. A filter stores a one-byte fingerprint
// of each item in one of two buckets, and gets another table when it cannot make room in either; see Fan et al.,
// "Cuckoo Filter: Practically Better Than Bloom".
package cuckoo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/bytevalue"
)

// Kind is the kind of a cuckoo filter. It is encoded in operations, and so must never change.
const Kind keyspace.Kind = 10

// Type describes cuckoo filters.
var Type = bytevalue.Descriptor(&bytevalue.Type{
	Name: "MBbloomCF", Version: 4, Module: command.BloomModule, Commands: Commands,
	Valid: valid, Stream: readRDB, Write: writeRDB,
})

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &addSpec, Run: add},
	{Spec: &addnxSpec, Run: addnx},
	{Spec: &compactSpec, Run: compact},
	{Spec: &countSpec, Run: count},
	{Spec: &debugSpec, Run: debug},
	{Spec: &delSpec, Run: del},
	{Spec: &existsSpec, Run: exists},
	{Spec: &infoSpec, Run: info},
	{Spec: &insertSpec, Run: insert},
	{Spec: &insertnxSpec, Run: insertnx},
	{Spec: &loadchunkSpec, Run: loadchunk},
	{Spec: &mexistsSpec, Run: mexists},
	{Spec: &reserveSpec, Run: reserve},
	{Spec: &scandumpSpec, Run: scandump},
}
