// Package cms implements the commands of RedisBloom for count-min sketches.
// Package countmin has the data structure, and CMS.MERGE is in coordinator/programs.
package cms

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/countmin"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bytevalue"
)

// Kind is the kind of a count-min sketch. It is encoded in operations, and so must never change.
const Kind keyspace.Kind = 11

// Type describes count-min sketches.
var Type = bytevalue.Descriptor(&bytevalue.Type{
	Name:     "CMSk-TYPE",
	Module:   command.BloomModule,
	Commands: Commands,
	Valid:    countmin.Valid,
	Read:     readRDB,
	Write:    writeRDB,
})

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &incrbySpec, Run: incrby},
	{Spec: &infoSpec, Run: info},
	{Spec: &initbydimSpec, Run: initbydim},
	{Spec: &initbyprobSpec, Run: initbyprob},
	{Spec: &querySpec, Run: query},
}

// ErrNoKey is the error for a key that does not exist.
const ErrNoKey reply.Error = "CMS: key does not exist"
