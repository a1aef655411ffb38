// Package topk implements the commands of RedisBloom for top-k lists.
// Package heavykeeper has the data structure.
package topk

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/heavykeeper"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bytevalue"
)

// Kind is the kind of a top-k list. It is encoded in operations, and so must never change.
const Kind keyspace.Kind = 12

// Type describes top-k lists.
var Type = bytevalue.Descriptor(&bytevalue.Type{
	Name:     "TopK-TYPE",
	Module:   command.BloomModule,
	Commands: Commands,
	Valid:    heavykeeper.Valid,
	Read:     readRDB,
	Write:    writeRDB,
})

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &addSpec, Run: add},
	{Spec: &countSpec, Run: count},
	{Spec: &incrbySpec, Run: incrby},
	{Spec: &infoSpec, Run: info},
	{Spec: &listSpec, Run: list},
	{Spec: &querySpec, Run: query},
	{Spec: &reserveSpec, Run: reserve},
}

const errNoKey reply.Error = "TopK: key does not exist"
