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

// MaxSize returns the length in bytes to which a command may grow a value. Redis does not apply proto-max-bulk-len to
// these types, so the writes of an upstream server are exempt from it.
func MaxSize(c *engine.Ctx) uint64 {
	if c.Cfg.HasUpstream() {
		return keyspace.MaxByteValue
	}
	return uint64(min(c.Cfg.MaxBulkLen, keyspace.MaxByteValue))
}

// Check reports whether a value may grow from oldSize to size bytes. If not, it writes an error, which is tooLarge for
// a size above MaxSize, and OOM for one that is far beyond maxmemory.
func Check(c *engine.Ctx, oldSize int, size uint64, tooLarge reply.Error) bool {
	if size > MaxSize(c) {
		c.Out.Error(tooLarge)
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
func Create(c *engine.Ctx, kind keyspace.Kind, size uint64, tooLarge reply.Error) (v keyspace.ByteValue, ok bool) {
	if !Check(c, 0, size, tooLarge) || c.ExceedsBudget(int(size/BytesPerRead)) {
		return v, false
	}
	return c.KS.PutByteValue(&c.Key, 0, kind, int(size), 0), true
}

// Changed is like engine.Ctx.Changed, but publishes no keyspace event, because RedisBloom has none.
func Changed(c *engine.Ctx) { c.Changed(0, "") }
