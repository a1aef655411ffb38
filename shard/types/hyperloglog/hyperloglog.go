package hyperloglog

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/hll"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// Commands are the commands of this package.
var Commands = []engine.Command{
	{Spec: &pfaddSpec, Run: pfadd},
	{Spec: &pfdebugSpec, Run: pfdebug},

	{Spec: &countStepSpec, Run: count},
	{Spec: &mergeStepSpec, Run: merge},
}

// Errors of strings that are no sketches, or damaged ones.
const (
	ErrNotSketch reply.Error = "WRONGTYPE Key is not a valid HyperLogLog string value."
	ErrCorrupted reply.Error = "INVALIDOBJ Corrupted HLL object detected"
)

// find returns the key's sketch and its record, 0 if there is no key. ok is false, and the error written, if the key holds
// something else.
func find(c *engine.Ctx) (h []byte, r data.Ref, ok bool) {
	r, ok = c.FindString()
	if !ok || r == 0 {
		return nil, r, ok
	}
	if h = c.KS.Arena.Val(r); c.KS.IsInt(r) || !hll.Valid(h) {
		c.Out.Error(ErrNotSketch)
		return nil, 0, false
	}
	if !c.KS.IsEdited(r) { // as in Redis, which keeps it for changes in place from now on
		h = c.KS.EditString(&c.Key, r, 0, 1)
		r = c.KS.Peek(&c.Key)
	}
	return h, r, true
}

// put makes h the value of the key, whose present record is r (0: none), and keeps its expiry.
func put(c *engine.Ctx, r data.Ref, h []byte) {
	expiry := int64(0)
	if r != 0 {
		expiry = c.KS.Expiry(r)
	}
	copy(c.KS.PutString(&c.Key, r, keyspace.Edited, len(h), expiry), h)
}
