package generic

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// The steps in this file read and store large strings, either by reference or in chunks. The reads follow a step of the
// same saga that has found the string and counted the access. The steps that name a data.Pin must be sent only to the
// shards of the program's own node.

// ~pin <key> <pin> makes the pin refer to the key's string, if that is in an extent. It writes no reply.
var stepPinSpec = keyStep(735, "~pin", 3, command.ReadOnly|command.Nondeterministic, command.RO|command.Access)

func stepPin(c *engine.Ctx) {
	c.KS.Arena.FillPin(uint64(intArg(c, 2)), c.KS.PeekIncludingExpired(&c.Key))
}

// ~getchunk <key> <from> <to> replies with the bytes [from, to) of the key's string.
var stepGetChunkSpec = keyStep(736, "~getchunk", 4, command.ReadOnly|command.Nondeterministic,
	command.RO|command.Access)

func stepGetChunk(c *engine.Ctx) {
	c.Out.Bulk(c.KS.Arena.Val(c.KS.PeekIncludingExpired(&c.Key))[intArg(c, 2):intArg(c, 3)])
}

// ~putchunk <key> <size> <expiry> <event> <from> <to> <bytes> stores the bytes [from, to) of a string of the given size
// and expiry. The chunks must be stored in order. The first replaces any existing value, and the last emits the event.
// ~putpinned takes a pin that holds the whole string instead of the bytes, and copies nothing. Neither writes a reply.
var (
	stepPutChunkSpec  = keyStep(737, "~putchunk", 8, putChunkFlags, command.OW|command.Update)
	stepPutPinnedSpec = keyStep(738, "~putpinned", 8, putChunkFlags, command.OW|command.Update)
)

const putChunkFlags = command.Write | command.DenyOOM | command.Nondeterministic

// SetEvent is the event of a string that replaces the key's value as SET does. With any other event, the string counts
// as a new key, as it does after RENAME and COPY.
const SetEvent = "set"

// stringChunk holds the arguments that ~putchunk and ~putpinned have in common.
type stringChunk struct {
	size, from, to int
	expiry         int64
	event          []byte
}

func parseStringChunk(c *engine.Ctx) stringChunk {
	return stringChunk{
		size: int(intArg(c, 2)), expiry: intArg(c, 3), event: c.Args[4], from: int(intArg(c, 5)), to: int(intArg(c, 6)),
	}
}

func stepPutChunk(c *engine.Ctx) {
	chunk := parseStringChunk(c)
	if chunk.from == 0 {
		c.KS.BeginString(&c.Key, chunk.replacedRecord(c), c.Args[7], chunk.size, chunk.expiry)
	} else {
		c.KS.ExtendString(&c.Key, c.KS.PeekIncludingExpired(&c.Key), c.Args[7])
	}
	chunk.finish(c)
}

// errUnpinned is the reply to a step that was still queued when its saga aborted.
const errUnpinned reply.Error = "ERR the value is no longer pinned"

func stepPutPinned(c *engine.Ctx) {
	v, ok := data.SharePinned(uint64(intArg(c, 7)))
	if !ok {
		c.Out.Error(errUnpinned)
		return
	}
	defer v.Release()
	chunk := parseStringChunk(c)
	if chunk.from == 0 {
		c.KS.ShareString(&c.Key, chunk.replacedRecord(c), v, chunk.to, chunk.expiry)
	} else {
		c.KS.ExtendSharedString(&c.Key, c.KS.PeekIncludingExpired(&c.Key), chunk.to)
	}
	chunk.finish(c)
}

// replacedRecord returns the record that the first chunk overwrites, or 0 if the chunk creates the key.
func (chunk *stringChunk) replacedRecord(c *engine.Ctx) data.Ref {
	if string(chunk.event) == SetEvent {
		return c.Find()
	}
	if r := c.KS.Peek(&c.Key); r != 0 {
		c.KS.Remove(&c.Key, r)
	}
	return 0
}

// finish emits the event if the string is complete.
func (chunk *stringChunk) finish(c *engine.Ctx) {
	switch {
	case chunk.to < chunk.size:
		c.HoldPriorValue()
		c.StageChanges()
	case string(chunk.event) == SetEvent:
		c.Changed(engine.NotifyString, SetEvent)
	default:
		notifyStored(c, c.Key, string(chunk.event))
	}
}

// intArg returns argument i of a step, which was generated internally and so is always valid.
func intArg(c *engine.Ctx, i int) int64 {
	n, _ := num.ParseInt(c.Args[i])
	return n
}
