// Package bytevalue has what the data types whose values are a keyspace.ByteValue have in common: access from commands,
// limits on their size, the descriptor and the RDB codec. See docs/internals/data-types.md.
package bytevalue

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// Open looks up the command's key, which need not exist. If it holds another kind, Open writes a WRONGTYPE error and ok
// is false.
func Open(c *engine.Ctx, kind keyspace.Kind) (v keyspace.ByteValue, ok bool) {
	r, ok := c.FindKind(kind)
	if r == 0 {
		return v, ok
	}
	return c.KS.ByteValue(&c.Key, r), true
}

// Limit is the length in bytes to which a command may grow a value, and the error for exceeding it.
type Limit struct {
	Bytes uint64
	Err   reply.Error
}

// MaxBuffered is the largest length of a value that Type.Read builds in memory.
const MaxBuffered = 1 << 30

// BulkLimit returns the limit for a type that has Type.Read. Redis does not apply proto-max-bulk-len to these types, so
// the writes of an upstream server are exempt from it.
func BulkLimit(c *engine.Ctx, err reply.Error) Limit {
	if c.Cfg.HasUpstream() {
		return Limit{MaxBuffered, err}
	}
	return Limit{uint64(min(c.Cfg.MaxBulkLen, MaxBuffered)), err}
}

// Check reports whether a value may grow from oldSize to size bytes. If not, it writes the limit's error, or OOM if
// there is no room.
func Check(c *engine.Ctx, oldSize int, size uint64, limit Limit) bool {
	if size > limit.Bytes {
		c.Out.Error(limit.Err)
		return false
	}
	return c.MayPad(int(size) - oldSize)
}

// BytesPerRead is the number of consecutive bytes whose clearing or copying counts as one element for
// engine.Ctx.ExceedsBudget.
const BytesPerRead = 64

// Create sets the command's key, which must not exist, to size zeros. It must precede the command's reply and its other
// changes. If ok is false, the handler must return, because Check has written an error or the command has exceeded its
// budget.
func Create(c *engine.Ctx, kind keyspace.Kind, size uint64, limit Limit) (v keyspace.ByteValue, ok bool) {
	if !Check(c, 0, size, limit) || c.ExceedsBudget(int(size/BytesPerRead)) {
		return v, false
	}
	return c.KS.PutByteValue(&c.Key, 0, kind, int(size), 0), true
}

// Changed is like engine.Ctx.Changed, but publishes no keyspace event, because RedisBloom has none.
func Changed(c *engine.Ctx) { c.Changed(0, "") }
