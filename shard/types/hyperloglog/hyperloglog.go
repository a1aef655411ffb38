package hyperloglog

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/hll"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &pfaddSpec, Run: pfadd},
	{Spec: &pfdebugSpec, Run: pfdebug},

	{Spec: &countStepSpec, Run: count},
	{Spec: &mergeStepSpec, Run: merge},
}

// Error replies for a string that is not a sketch, and for a corrupt sketch.
const (
	ErrNotSketch reply.Error = "WRONGTYPE Key is not a valid HyperLogLog string value."
	ErrCorrupted reply.Error = "INVALIDOBJ Corrupted HLL object detected"
)

// find returns the key's sketch and its record, which is 0 if the key does not exist. If the key holds anything else,
// it writes the error and ok is false.
func find(c *engine.Ctx) (h []byte, r data.Ref, ok bool) {
	r, ok = c.FindString()
	if !ok || r == 0 {
		return nil, r, ok
	}
	if h = c.KS.Arena.Val(r); c.KS.IsInt(r) || !hll.Valid(h) {
		c.Out.Error(ErrNotSketch)
		return nil, 0, false
	}
	if !c.KS.IsEdited(r) && !c.Cfg.Standby { // like Redis, switch to the raw encoding for in-place updates
		h = c.KS.EditString(&c.Key, r, 0, 1)
		r = c.KS.Peek(&c.Key)
	}
	return h, r, true
}

// put stores h at the key and preserves its expiry. r is the key's current record, or 0.
func put(c *engine.Ctx, r data.Ref, h []byte) {
	expiry := int64(0)
	if r != 0 {
		expiry = c.KS.Expiry(r)
	}
	copy(c.KS.PutString(&c.Key, r, keyspace.Edited, len(h), expiry), h)
}
