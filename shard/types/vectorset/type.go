package vectorset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/datatype"
)

// Kind is the kind of a vector set. It is encoded in operations, and so must never change.
const Kind keyspace.Kind = 7

// Type describes vector sets.
var Type = datatype.Descriptor{
	Name:      "vectorset",
	Module:    command.VectorSetModule,
	Commands:  Commands,
	Maker:     keyspace.Maker{Table: func(ks *keyspace.Keyspace) keyspace.NamedObject { return newSet(ks) }},
	RDB:       rdbCodec,
	RedisType: datatype.ModuleRedisType,
	Digest:    digest,
}

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &vaddSpec, Run: vadd},
	{Spec: &vcardSpec, Run: vcard},
	{Spec: &vdimSpec, Run: vdim},
	{Spec: &vembSpec, Run: vemb},
	{Spec: &vgetattrSpec, Run: vgetattr},
	{Spec: &vinfoSpec, Run: vinfo},
	{Spec: &vismemberSpec, Run: vismember},
	{Spec: &vlinksSpec, Run: vlinks},
	{Spec: &vrandmemberSpec, Run: vrandmember},
	{Spec: &vrangeSpec, Run: vrange},
	{Spec: &vremSpec, Run: vrem},
	{Spec: &vsetattrSpec, Run: vsetattr},
	{Spec: &vsimSpec, Run: vsim},
}

// keySpecs serves all commands, because Redis declares the key as read and written even for those that only read.
var keySpecs = command.Key1(command.RW | command.Access | command.Update)

// digest adds the names, vectors and attributes of a set to d. The result is not the same as in Redis.
func digest(d *datatype.Digest, read datatype.Reader) {
	header, rest := reply.Parse(read("vrange", "-", "+"))
	names := make([]string, header.Len)
	for i := range names {
		var name reply.Value
		name, rest = reply.Parse(rest)
		names[i] = string(name.Bulk)
	}
	for _, name := range names {
		d.Mix([]byte(name))
		d.Mix(read("vemb", name, "RAW"))
		d.Mix(read("vgetattr", name))
	}
}
