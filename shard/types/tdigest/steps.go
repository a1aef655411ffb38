package tdigest

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/sketch"
)

// ReplaceStep has the arguments key and compression. It sets the key to an empty digest without an expiry, which
// sketch.WriteStep must then fill. It replies with OK, or with an error if the digest would be too large.
const ReplaceStep = "~tdigestreplace"

var replaceStepSpec = command.Spec{
	Name: ReplaceStep, Number: 837, Group: command.GroupModule, Module: command.BloomModule, Arity: 3,
	Flags: command.Write | command.DenyOOM | command.Module | command.Internal,
	Keys:  sketch.WriteKey, Route: command.RouteSingle,
}

func replaceStep(c *engine.Ctx) {
	compression, _ := ParseCompression(c.Args[2]) // generated internally, so always valid
	h := centroid.Empty(compression)
	if bytevalue.Check(c, 0, uint64(h.Size()), bytevalue.BulkLimit(c, ErrResultTooLarge+reply.Undone)) {
		v := c.KS.PutByteValue(&c.Key, c.Find(), Kind, h.Size(), 0)
		h.Encode(v.Edit(0, centroid.HeaderBytes))
		c.Out.OK()
	}
}
