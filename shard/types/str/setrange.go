package str

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

var setrangeSpec = command.Spec{
	Name:       "setrange",
	Number:     194,
	Group:      command.GroupString,
	Since:      "2.2.0",
	Summary:    "Overwrites part of a string, starting at an offset",
	Complexity: "O(1) plus O(M) for copying, where M is the number of bytes written",
	Arity:      4,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatString,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "offset", Type: command.ArgInteger},
		{Name: "value", Type: command.ArgString},
	},
}

func setrange(c *engine.Ctx) {
	offset, ok := c.Int(2)
	if !ok {
		return
	}
	if offset < 0 {
		c.Out.Error(reply.ErrOffsetRange)
		return
	}
	r, ok := c.FindString()
	if !ok {
		return
	}
	size, patch := 0, c.Args[3]
	if r != 0 {
		size = stringLen(c, r)
	}
	if len(patch) == 0 {
		c.Out.Int(int64(size))
		return
	}
	if !checkLength(c, offset, len(patch)) || !MayGrow(c, size, int(offset)) {
		return
	}
	from, to := int(offset), int(offset)+len(patch)
	if r == 0 {
		val := c.KS.PutString(&c.Key, 0, keyspace.Edited, to, 0)
		data.ClearValue(val[:from])
		copy(val[from:], patch)
	} else {
		copy(Edit(c, r, from, to)[from:], patch)
	}
	c.Changed(engine.NotifyString, "setrange")
	c.Out.Int(int64(max(size, to)))
}

// MayGrow reports whether a string of size bytes may be padded to n bytes. If not, the handler must return, because an
// error has been written or the command has exceeded its budget.
func MayGrow(c *engine.Ctx, size, n int) bool {
	const bytesPerElementCost = 64
	return c.MayPad(n-size) && !c.ExceedsBudget((n-size)/bytesPerElementCost)
}
