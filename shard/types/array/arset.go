package array

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var arsetSpec = command.Spec{
	Name:       "arset",
	Number:     707,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Sets the elements of an array at consecutive indexes",
	Complexity: "O(N), where N is the number of values",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "index", Type: command.ArgInteger},
		{Name: "value", Type: command.ArgString, Multiple: true},
	},
}

const errIndexOverflow reply.Error = "ERR array index overflow"

func arset(c *engine.Ctx) {
	index, ok := indexArg(c, 2)
	if !ok {
		return
	}
	vals := c.Args[3:]
	if !fits(index, len(vals)) {
		c.Out.Error(errIndexOverflow)
		return
	}
	a, ok := findOrCreate(c)
	if !ok {
		return
	}
	added := a.set(index, vals...)
	c.Changed(engine.NotifyArray, "arset")
	c.Out.Int(added)
}

// fits reports whether n consecutive indexes that start at first are all valid.
func fits(first uint64, n int) bool { return uint64(n) <= maxIndex+1-first }
