package sketch

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/bytevalue"
)

// The steps of CMS.MERGE and TDIGEST.MERGE. They ignore argument 0.
const (
	// OpenStep has the arguments key, kind and n. It replies with an array of the value's size and its first n bytes,
	// with null if the key does not exist, or with WRONGTYPE.
	OpenStep = "~sketchopen"
	// WriteStep has the arguments key, offset, bytes and the number of bytes that later steps will write. It overwrites
	// a part of a value that the saga has opened or created, and writes no reply.
	WriteStep = "~sketchwrite"
	// OverwriteStep takes the place of the first WriteStep for a value that the saga has not created. If there is no
	// memory to undo all of the writes, it changes nothing and replies with OOM.
	OverwriteStep = "~sketchoverwrite"
)

// Commands lists the steps.
var Commands = []engine.Command{
	{Spec: &openStepSpec, Run: openStep},
	{Spec: &writeStepSpec, Run: writeStep},
	{Spec: &overwriteStepSpec, Run: overwriteStep},
}

var openStepSpec = command.Spec{
	Name: OpenStep, Number: 838, Group: command.GroupModule, Module: command.BloomModule, Arity: 4,
	Flags: command.ReadOnly | command.Module | command.Internal,
	Keys:  ReadKey, Route: command.RouteSingle,
}

func openStep(c *engine.Ctx) {
	switch v, ok := bytevalue.Open(c, keyspace.Kind(intArg(c, 2))); {
	case v.Exists():
		val := v.Bytes()
		c.Out.Array(2)
		c.Out.Int(int64(len(val)))
		c.Out.Bulk(val[:min(len(val), intArg(c, 3))])
	case ok:
		c.Out.Null()
	}
}

var writeStepSpec = command.Spec{
	Name: WriteStep, Number: 839, Group: command.GroupModule, Module: command.BloomModule, Arity: 5,
	Flags: command.Write | command.DenyOOM | command.Module | command.Internal,
	Keys:  WriteKey, Route: command.RouteSingle,
}

func writeStep(c *engine.Ctx) {
	v := c.KS.ByteValue(&c.Key, c.KS.PeekIncludingExpired(&c.Key))
	offset, chunk, remaining := intArg(c, 2), c.Args[3], intArg(c, 4)
	copy(v.Edit(offset, offset+len(chunk)), chunk)
	if remaining > 0 {
		c.StageChanges()
	} else {
		bytevalue.Changed(c)
	}
}

var overwriteStepSpec = command.Spec{
	Name: OverwriteStep, Number: 840, Group: command.GroupModule, Module: command.BloomModule, Arity: 5,
	Flags: command.Write | command.DenyOOM | command.Module | command.Internal,
	Keys:  WriteKey, Route: command.RouteSingle,
}

// uncheckedUndoBytes is the amount that the merges of one transaction may overwrite without checking maxmemory.
const uncheckedUndoBytes = 1 << 20

func overwriteStep(c *engine.Ctx) {
	if n := len(c.Args[3]) + intArg(c, 4); n+c.KS.JournaledBytes() <= uncheckedUndoBytes || c.MayPad(n) {
		writeStep(c)
	}
}

// intArg returns argument i of a step, which was generated internally and so is always valid.
func intArg(c *engine.Ctx, i int) int {
	n, _ := num.ParseInt(c.Args[i])
	return int(n)
}
