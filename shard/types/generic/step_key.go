package generic

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// Steps of the programs that count keys, each replying 1 or 0.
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

// stepTouch touches the key for clients with CLIENT NO-TOUCH, too.
func stepTouch(c *engine.Ctx) {
	c.KS.NoTouch = false
	c.Out.Int(boolToInt(c.Find() != 0))
}

func boolToInt(is bool) int64 {
	if is {
		return 1
	}
	return 0
}

// ~rename <key> <new name> [NX] does all of RENAME where both names, which the
// caller has locked, are on this shard: the value itself is moved.
var stepRenameSpec = keyStep(295, "~rename", -3, command.Write|command.Nondeterministic, command.RW|command.Access|command.Delete)

func stepRename(c *engine.Ctx) {
	r := c.Find()
	if r == 0 {
		c.Out.Error(reply.ErrNoSuchKey)
		return
	}
	var to keyspace.Key
	c.KS.Key(&to, int(c.Key.DB), c.Args[2])
	existing := c.KS.Peek(&to)
	if existing != 0 {
		if len(c.Args) > 3 {
			c.Out.Int(0)
			return
		}
		c.KS.Remove(&to, existing)
	}
	c.KS.Move(&c.Key, r, &to)
	c.Changed(engine.NotifyGeneric, "rename_from")
	notifyStored(c, to, "rename_to")
	c.Out.Int(1)
}

// ~move <key> <database> does all of MOVE; the caller has the key locked in
// both databases. It replies 1 or 0.
var stepMoveSpec = keyStep(292, "~move", 3, command.Write|command.Fast|command.Nondeterministic, command.RW|command.Access|command.Update)

func stepMove(c *engine.Ctx) {
	db, ok := c.Int(2)
	if !ok {
		return
	}
	to := c.Key
	to.DB = uint8(db)
	r := c.Find()
	if r == 0 || c.KS.Peek(&to) != 0 {
		c.Out.Int(0)
		return
	}
	c.KS.Move(&c.Key, r, &to)
	c.Changed(engine.NotifyGeneric, "move_from")
	notifyStored(c, to, "move_to")
	c.Out.Int(1)
}

// arrived tells that a value has come to the key to.
func notifyStored(c *engine.Ctx, to keyspace.Key, event string) {
	c.Key = to
	c.Changed(engine.NotifyGeneric, event)
	c.SignalReady()
}

// ~watch replies with the version that ~unchanged <key> <version> wants to hear
// again; that replies 1 or 0. ~unwatch replies nothing.
var (
	stepWatchSpec     = keyStep(311, "~watch", 2, command.ReadOnly|command.Fast|command.Nondeterministic, command.RO)
	stepUnwatchSpec   = keyStep(310, "~unwatch", 2, command.ReadOnly|command.Fast|command.Nondeterministic, command.RO)
	stepUnchangedSpec = keyStep(309, "~unchanged", 3, command.ReadOnly|command.Fast|command.Nondeterministic, command.RO)
)

func stepWatch(c *engine.Ctx) { c.Out.Int(int64(c.Watch())) }

func stepUnwatch(c *engine.Ctx) { c.Unwatch() }

func stepUnchanged(c *engine.Ctx) {
	if version, ok := c.Int(2); ok {
		c.Out.Int(boolToInt(c.Unchanged(uint64(version))))
	}
}
