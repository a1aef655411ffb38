package hash

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &hdelSpec, Run: hdel},
	{Spec: &hexistsSpec, Run: hexists},
	{Spec: &hgetSpec, Run: hget},
	{Spec: &hgetallSpec, Run: hgetall},
	{Spec: &hincrbySpec, Run: hincrby},
	{Spec: &hincrbyfloatSpec, Run: hincrbyfloat},
	{Spec: &hkeysSpec, Run: hkeys},
	{Spec: &hlenSpec, Run: hlen},
	{Spec: &hmgetSpec, Run: hmget},
	{Spec: &hmsetSpec, Run: hmset},
	{Spec: &hrandfieldSpec, Run: hrandfield},
	{Spec: &hscanSpec, Run: hscan},
	{Spec: &hsetSpec, Run: hset},
	{Spec: &hsetnxSpec, Run: hsetnx},
	{Spec: &hstrlenSpec, Run: hstrlen},
	{Spec: &hvalsSpec, Run: hvals},
	{Spec: &fieldsSpec, Run: fieldsOf},
}

// find returns the key's hash. If the key holds another type, it writes the error.
func find(c *engine.Ctx) (h Hash, ok bool) {
	r, ok := c.FindKind(keyspace.Hash)
	if !ok {
		return h, false
	}
	return At(c.KS, &c.Key, r), true
}

// writeField replies with a field's value, or with null if the field does not exist.
func writeField(c *engine.Ctx, h *Hash, field []byte) {
	if v, ok := h.Get(field); ok {
		write(c, v)
		return
	}
	c.Out.Null()
}

// write appends v as a bulk string.
func write(c *engine.Ctx, v Value) {
	if v.IsInt() {
		c.Out.BulkInt(v.Int)
		return
	}
	c.Out.Bulk(v.Str)
}
