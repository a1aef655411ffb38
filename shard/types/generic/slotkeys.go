package generic

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// Names of the steps that operate on the slots of a shard.
const (
	SlotLenName   = "~slotlen"
	SlotLensName  = "~slotlens"
	SlotKeysName  = "~slotkeys"
	FindMatchName = "~findmatch"
)

// ~slotlen <slot> replies with the number of keys that the database holds in a slot of this shard.
var stepSlotLenSpec = shardStep(303, SlotLenName, 2, command.ReadOnly|command.Fast)

func stepSlotLen(c *engine.Ctx) {
	slotNum, ok := c.Int(1)
	if !ok {
		return
	}
	c.Out.Int(int64(c.KS.SlotLen(int(c.Key.DB), uint16(slotNum))))
}

// ~slotlens <first> <last> replies with an array that holds the result of ~slotlen for each slot in a range.
var stepSlotLensSpec = shardStep(666, SlotLensName, 3, command.ReadOnly)

func stepSlotLens(c *engine.Ctx) {
	first, okFirst := c.Int(1)
	last, okLast := c.Int(2)
	if !okFirst || !okLast {
		return
	}
	if first < 0 || first > last || last >= slot.Count {
		c.Out.Error(reply.ErrSyntax)
		return
	}
	c.Out.Array(int(last - first + 1))
	for n := first; n <= last; n++ {
		c.Out.Int(int64(c.KS.SlotLen(int(c.Key.DB), uint16(n))))
	}
}

// ~slotkeys <slot> <count> replies with up to count unexpired keys that the database holds in a slot of this shard.
var stepSlotKeysSpec = shardStep(302, SlotKeysName, 3, command.ReadOnly)

func stepSlotKeys(c *engine.Ctx) {
	n, okSlot := c.Int(1)
	count, okCount := c.Int(2)
	if !okSlot || !okCount {
		return
	}
	slotNum, db := uint16(n), int(c.Key.DB)
	limit := int(min(count, int64(c.KS.SlotLen(db, slotNum))))
	var found []data.Ref
	pos, end := uint64(slotNum)<<data.ScanBits, uint64(slotNum+1)<<data.ScanBits
	for pos < end && len(found) < limit {
		// A scan may run past the end of the slot.
		pos = c.KS.Scan(db, pos, limit-len(found), func(r data.Ref) {
			if len(found) < limit && c.KS.SlotOf(c.KS.Arena.Key(r)) == slotNum {
				found = append(found, r)
			}
		})
	}
	writeKeys(c, found)
}

// ~findmatch <slot> <pattern> <version> searches some slots of this shard, starting at the given one, for a key to
// which a key pattern applies. It replies with such a key, or with the slot at which to continue. It replies with null
// if the shard has another version of the key patterns. It is a write, because it removes the expired keys that match.
var stepFindMatchSpec = shardStep(730, FindMatchName, 4, command.Write)

// findMatchKeys is roughly how many keys one ~findmatch examines, which takes about a millisecond.
const findMatchKeys = 10_000

func stepFindMatch(c *engine.Ctx) {
	from, ok := num.ParseInt(c.Args[1])
	pattern, err := topology.ParseKeyPattern(string(c.Args[2]))
	version, okVersion := num.ParseUint(c.Args[3])
	switch {
	case !ok || err != nil || !okVersion || from < 0 || from >= slot.Count || !c.KS.Covers(uint16(from)):
		c.Out.Error(reply.ErrSyntax)
	case version != c.KS.KeyPatterns().Version():
		c.Out.Null()
	default:
		if found, next := c.KS.FindMatch(pattern, int(from), findMatchKeys); found != nil {
			c.Out.Bulk(found.Name)
		} else {
			c.Out.Int(int64(next))
		}
	}
}
