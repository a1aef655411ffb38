// Package sketch has what count-min sketches, top-k lists and t-digests have in common: limits on the work of their
// commands, and the steps with which they are merged. Its tests cover all three types.
package sketch

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bytevalue"
)

// The parts that the specs have in common. RedisBloom declares no kind of access to its keys, so that a user who may
// only read a key can change it. Troupe does declare it.
var (
	ReadKey   = command.Key1(command.RO | command.Access)
	WriteKey  = command.Key1(command.RW | command.Access | command.Update)
	CreateKey = command.Key1(command.RW | command.Insert)

	KeyArg        = command.Arg{Name: "key", Type: command.ArgKey}
	ItemsArg      = command.Arg{Name: "item", Type: command.ArgString, Multiple: true}
	IncrementArgs = []command.Arg{
		{Name: "item", Type: command.ArgString},
		{Name: "increment", Type: command.ArgInteger},
	}
)

// Open looks up a key that must hold a value of the given kind. Otherwise it writes an error, which is missing for a
// key that does not exist, and ok is false.
func Open(c *engine.Ctx, kind keyspace.Kind, missing reply.Error) (v keyspace.ByteValue, ok bool) {
	v, ok = bytevalue.Open(c, kind)
	if ok && !v.Exists() {
		c.Out.Error(missing)
	}
	return v, v.Exists()
}

// Create finishes a command that creates its key. The value has size bytes, and consists of header and zeros.
func Create(c *engine.Ctx, kind keyspace.Kind, header []byte, size int, tooLarge reply.Error) {
	if v, ok := bytevalue.Create(c, kind, uint64(size), bytevalue.BulkLimit(c, tooLarge+reply.Undone)); ok {
		copy(v.Edit(0, len(header)), header)
		bytevalue.Changed(c)
		c.Out.OK()
	}
}

// WriteField writes one pair of the map with which an INFO command replies.
func WriteField(c *engine.Ctx, name string, value int64) {
	c.Out.Simple(name)
	c.Out.Int(value)
}

// Work is measured in the elements of engine.Ctx.ExceedsBudget. An access to one counter is one element.
const (
	// MaxWork limits the work of a command, which is the product of its length and of dimensions that a client chooses.
	MaxWork = 1 << 25
	// hashedBytesPerElement is the number of bytes that can be hashed in the time of one element.
	hashedBytesPerElement = 32
)

// ErrTooMuchWork is the error for a command that exceeds MaxWork.
const ErrTooMuchWork reply.Error = "ERR the command needs too much work for a sketch of this size; " +
	"split it into smaller commands" + reply.Undone

// HashWork returns the work of finding an item's counter in each of depth rows.
func HashWork(item []byte, depth int) int { return depth * (1 + len(item)/hashedBytesPerElement) }

// MayWork reports whether a command may do the given work now. If not, the handler must return, because MayWork has
// written an error or the command has exceeded its budget.
func MayWork(c *engine.Ctx, work int) bool {
	if work > MaxWork {
		c.Out.Error(ErrTooMuchWork)
		return false
	}
	return !c.ExceedsBudget(work)
}

// MayWrite is MayWork for a write. The writes of an upstream server are never refused.
func MayWrite(c *engine.Ctx, work int) bool {
	if c.Cfg.HasUpstream() {
		work = min(work, MaxWork)
	}
	return MayWork(c, work)
}

// SizeError returns the reply for a sketch with too many counters. Redis fails with tooLarge if no machine could hold
// them, and otherwise has no such limit.
func SizeError(tooLarge reply.Error, counters float64) reply.Error {
	const beyondAnyMachine = 1 << 40
	if counters > beyondAnyMachine {
		return tooLarge
	}
	return tooLarge + reply.Undone
}
