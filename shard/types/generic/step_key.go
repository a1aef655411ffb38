package generic

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

// The per-key steps of DEL, EXISTS and TOUCH. Each replies with 1 if the key existed and 0 otherwise.
var (
	stepDelSpec    = keyStep(270, "~del", 2, command.Write, command.RM|command.Delete)
	stepExistsSpec = keyStep(275, "~exists", 2, command.ReadOnly|command.Fast, command.RO)
	stepTouchSpec  = keyStep(307, "~touch", 2, command.ReadOnly|command.Fast, command.RO|command.Access)
)

func stepDel(c *engine.Ctx) {
	r := c.KS.Peek(&c.Key)
	if r == 0 {
		c.Out.Int(0)
		return
	}
	c.KS.Remove(&c.Key, r)
	c.Changed(engine.NotifyGeneric, "del")
	c.Out.Int(1)
}

func stepExists(c *engine.Ctx) { c.Out.Int(boolToInt(c.FindNoTouch() != 0)) }

// stepTouch updates the key's access time even for clients that set CLIENT NO-TOUCH.
func stepTouch(c *engine.Ctx) {
	c.KS.NoTouch = false
	c.Out.Int(boolToInt(c.Find() != 0))
}

func boolToInt(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// ~rename <key> <new name> [NX] performs a complete RENAME when both keys are on this shard, by moving the value
// without copying it. It replies with 1, with 0 if NX prevents the rename, or with an error if the key does not exist.
// The two names must differ, and the caller must have locked both keys.
var stepRenameSpec = keyStep(295, "~rename", -3, command.Write|command.Nondeterministic,
	command.RW|command.Access|command.Delete)

// RenameByCopy is the reply of ~rename if it has done nothing, and the program must proceed as for two shards.
const RenameByCopy = -1

// needsCopy reports whether renaming the value in record r would log a large byte value in one record (see
// keyspace.Recorder.Renamed), or break the rules of a time series.
func needsCopy(c *engine.Ctx, r data.Ref, dst *keyspace.Key) bool {
	if s, ok := c.KS.Object(r).(*timeseries.Series); ok {
		return s.HasLinks()
	}
	return c.KS.Backlog.On() && dst.Slot != c.Key.Slot && c.KS.IsByteValue(r) && c.KS.MemBytes(r) > maxImageBytes
}

func stepRename(c *engine.Ctx) {
	r := c.Find()
	if r == 0 {
		c.Out.Error(reply.ErrNoSuchKey)
		return
	}
	var dst keyspace.Key
	c.KS.Key(&dst, int(c.Key.DB), c.Args[2])
	if needsCopy(c, r, &dst) {
		c.Out.Int(RenameByCopy)
		return
	}
	c.NotePriorValue(&dst)
	existing := c.KS.Peek(&dst)
	if existing != 0 {
		if len(c.Args) > 3 {
			c.Out.Int(0)
			return
		}
		c.KS.Remove(&dst, existing)
	}
	c.KS.Move(&c.Key, r, &dst)
	c.Changed(engine.NotifyGeneric, "rename_from")
	notifyStored(c, dst, "rename_to")
	c.Out.Int(1)
}

// ~move <key> <database> performs a complete MOVE and replies with 1 or 0. The caller must have locked the key in both
// databases.
var stepMoveSpec = keyStep(292, "~move", 3, command.Write|command.Fast|command.Nondeterministic,
	command.RW|command.Access|command.Update)

func stepMove(c *engine.Ctx) {
	db, ok := c.Int(2)
	if !ok {
		return
	}
	dst := c.Key
	dst.DB = uint8(db)
	r := c.Find()
	if r == 0 || c.KS.Peek(&dst) != 0 {
		c.Out.Int(0)
		return
	}
	c.KS.Move(&c.Key, r, &dst)
	c.Changed(engine.NotifyGeneric, "move_from")
	notifyStored(c, dst, "move_to")
	c.Out.Int(1)
}

// notifyStored reports that a value was stored at the given key, and wakes the clients blocked on it.
func notifyStored(c *engine.Ctx, key keyspace.Key, event string) {
	c.Key = key
	c.Changed(engine.NotifyGeneric, event)
	c.SignalReady()
}

// ~watch replies with the key's version. ~unchanged <key> <version> replies with 1 if the key still has that version,
// and with 0 otherwise. ~unwatch <key> <version> writes no reply.
var (
	stepWatchSpec     = keyStep(311, "~watch", 2, command.ReadOnly|command.Fast|command.Nondeterministic, command.RO)
	stepUnwatchSpec   = keyStep(310, "~unwatch", 3, command.ReadOnly|command.Fast|command.Nondeterministic, command.RO)
	stepUnchangedSpec = keyStep(309, "~unchanged", 3, command.ReadOnly|command.Fast|command.Nondeterministic,
		command.RO)
)

func stepWatch(c *engine.Ctx) { c.Out.Int(int64(c.Watch())) }

func stepUnwatch(c *engine.Ctx) {
	if version, ok := c.Int(2); ok {
		c.Unwatch(uint64(version))
	}
}

func stepUnchanged(c *engine.Ctx) {
	if version, ok := c.Int(2); ok {
		c.Out.Int(boolToInt(c.Unchanged(uint64(version))))
	}
}
