package bitmap

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var setbitSpec = command.Spec{
	Name:       "setbit",
	Number:     191,
	Group:      command.GroupBitmap,
	Since:      "2.2.0",
	Summary:    "Sets the bit at an offset in a string and returns its previous value",
	Complexity: "O(1)",
	Arity:      4,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatBitmap,
	Keys:       command.Key1(command.RW | command.Access | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "offset", Type: command.ArgInteger},
		{Name: "value", Type: command.ArgInteger},
	},
}

func setbit(c *engine.Ctx) {
	pos, ok := parseOffset(c, c.Args[2], 0)
	if !ok {
		return
	}
	if len(c.Args[3]) != 1 || c.Args[3][0]&^1 != '0' { // neither '0' nor '1'
		c.Out.Error(errBitValue)
		return
	}
	bit := uint64(c.Args[3][0] & 1)
	val, grew, ok := growToBit(c, pos)
	if !ok {
		return
	}
	old := readBits(val, pos, 1)
	if grew || old != bit {
		writeBits(edit(c, pos, 1), pos, 1, bit)
		c.Changed(engine.NotifyString, "setbit")
	}
	c.Out.Int(int64(old))
}
