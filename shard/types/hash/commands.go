package hash

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &hdelSpec, Run: hdel},
	{Spec: &hexistsSpec, Run: hexists},
	{Spec: &hexpireSpec, Run: hexpire},
	{Spec: &hexpireatSpec, Run: hexpireat},
	{Spec: &hexpiretimeSpec, Run: hexpiretime},
	{Spec: &hgetSpec, Run: hget},
	{Spec: &hgetallSpec, Run: hgetall},
	{Spec: &hgetdelSpec, Run: hgetdel},
	{Spec: &hgetexSpec, Run: hgetex},
	{Spec: &hincrbySpec, Run: hincrby},
	{Spec: &hincrbyfloatSpec, Run: hincrbyfloat},
	{Spec: &hkeysSpec, Run: hkeys},
	{Spec: &hlenSpec, Run: hlen},
	{Spec: &hmgetSpec, Run: hmget},
	{Spec: &hmsetSpec, Run: hmset},
	{Spec: &hpersistSpec, Run: hpersist},
	{Spec: &hpexpireSpec, Run: hpexpire},
	{Spec: &hpexpireatSpec, Run: hpexpireat},
	{Spec: &hpexpiretimeSpec, Run: hpexpiretime},
	{Spec: &hpttlSpec, Run: hpttl},
	{Spec: &hrandfieldSpec, Run: hrandfield},
	{Spec: &hscanSpec, Run: hscan},
	{Spec: &hsetSpec, Run: hset},
	{Spec: &hsetexSpec, Run: hsetex},
	{Spec: &hsetnxSpec, Run: hsetnx},
	{Spec: &hstrlenSpec, Run: hstrlen},
	{Spec: &httlSpec, Run: httl},
	{Spec: &hvalsSpec, Run: hvals},
	{Spec: &fieldsSpec, Run: fieldsOf},
}

// find returns the key's hash for a command that only reads. If the key holds another type, it writes the error.
func find(c *engine.Ctx) (h Hash, ok bool) {
	r, ok := c.FindKind(keyspace.Hash)
	if !ok {
		return h, false
	}
	if r != 0 && c.KS.HasExpiringFields(r) {
		return openToRead(c, r), true
	}
	return At(c.KS, &c.Key, r), true // The common case avoids a call.
}

// findForField is like find for a command that reads one field. As in Redis, finding that the only field has expired
// publishes just the deletion of the key.
func findForField(c *engine.Ctx) (h Hash, ok bool) {
	r, ok := c.FindHashOmitting("hexpired")
	if r != 0 && c.KS.HasExpiringFields(r) {
		return openToRead(c, r), true
	}
	return At(c.KS, &c.Key, r), ok
}

// findToWrite is like find for a command that may change fields; see openToWrite.
func findToWrite(c *engine.Ctx, args [][]byte, step int) (h Hash, ok bool) {
	r, ok := c.FindKind(keyspace.Hash)
	if !ok {
		return h, false
	}
	if r != 0 && c.KS.HasExpiringFields(r) {
		return openToWrite(c, r, args, step), true
	}
	return At(c.KS, &c.Key, r), true // The common case avoids a call.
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
