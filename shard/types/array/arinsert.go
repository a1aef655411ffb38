package array

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var arinsertSpec = command.Spec{
	Name:       "arinsert",
	Number:     697,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Stores values at an array's insert index and advances it",
	Complexity: "O(N), where N is the number of values",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "value", Type: command.ArgString, Multiple: true},
	},
}

const errInsertOverflow reply.Error = "ERR insert index overflow"

func arinsert(c *engine.Ctx) {
	a, ok := findOrCreate(c)
	if !ok {
		return
	}
	vals := c.Args[2:]
	if !fits(a.next, len(vals)) {
		c.Out.Error(errInsertOverflow)
		return
	}
	a.set(a.next, vals...)
	a.setNext(a.next + uint64(len(vals)))
	c.Changed(engine.NotifyArray, "arinsert")
	writeIndex(c.Out, a.next-1)
}
