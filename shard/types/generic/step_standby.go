package generic

import (
	"cmp"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// This file has the steps with which a standby cluster applies a restore point; see package standby.

// ~getposition replies with the shard's keyspace.Keyspace.StandbyPosition, and its number of keys in all databases.
var stepGetPositionSpec = shardStep(740, "~getposition", 1, command.ReadOnly|command.Nondeterministic)

func stepGetPosition(c *engine.Ctx) {
	keys := 0
	for db := range keyspace.Databases {
		keys += c.KS.Len(db)
	}
	c.Out.Array(2)
	c.Out.BulkString(c.KS.StandbyPosition())
	c.Out.Int(int64(keys))
}

// ~setposition <position> calls keyspace.Keyspace.SetStandbyPosition. It writes no reply.
var stepSetPositionSpec = shardStep(741, "~setposition", 2, command.Write)

func stepSetPosition(c *engine.Ctx) { c.KS.SetStandbyPosition(string(c.Args[1])) }

// ~importarchived <operations> is like ~import for operations from a backup archive.
var stepImportArchivedSpec = shardStep(742, "~importarchived", 2, command.Write|command.DenyOOM)

// One step may double a shard's footprint, because existing values can be resized, and may add maxGrowthFactor times
// the length of its operations and extraGrowthBytes. The factor is an estimate. If genuine operations exceed the limit,
// the standby reloads the point instead.
const maxGrowthFactor, extraGrowthBytes = 64, 1 << 20

func stepImportArchived(c *engine.Ctx, makers *keyspace.Makers) {
	ops := c.Args[1]
	imp := keyspace.NewArchiveImport(c.KS, makers,
		2*c.KS.Arena.Footprint()+maxGrowthFactor*int64(len(ops))+extraGrowthBytes)
	err := imp.Apply(ops)
	replyImported(c, imp, ops, cmp.Or(err, imp.FinishArchived()))
}

// ~flushslots <db> <slots> deletes the keys that a database has in some slots. slots has a bit for each slot of the
// cluster, starting with the lowest bit of the first byte. The step replies with OK, or with an error if it would have
// to delete more than maxFlushedKeys one at a time, because other slots have keys too.
var stepFlushSlotsSpec = shardStep(743, "~flushslots", 3, command.Write)

// maxFlushedKeys limits how long ~flushslots occupies the shard.
const maxFlushedKeys = 1 << 16

func stepFlushSlots(c *engine.Ctx, makers *keyspace.Makers) {
	n, ok := c.Int(1)
	if !ok {
		return
	}
	if n < 0 || n >= keyspace.Databases || len(c.Args[2]) != slot.Count/8 {
		c.Out.Error(reply.ErrSyntax)
		return
	}
	first, count, _ := c.KS.Params()
	db, keys := int(n), 0
	var occupied []uint16
	for s := uint16(first); int(s) < first+count; s++ {
		if inSlot := c.KS.SlotLen(db, s); inSlot > 0 && c.Args[2][s/8]>>(s%8)&1 != 0 {
			occupied, keys = append(occupied, s), keys+inSlot
		}
	}
	switch {
	case keys == c.KS.Len(db):
		c.FlushDB(db)
		c.Out.OK()
	case keys > maxFlushedKeys:
		c.Out.Error("ERR too many keys for a flush of some slots")
	default:
		var ops []byte
		for _, s := range occupied {
			ops = c.KS.AppendSlotDeletions(ops, db, s)
		}
		runImport(c, keyspace.NewImport(c.KS, makers), ops)
	}
}
