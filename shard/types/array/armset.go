package array

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var armsetSpec = command.Spec{
	Name:       "armset",
	Number:     701,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Sets the elements of an array at several indexes",
	Complexity: "O(N), where N is the number of indexes",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "data", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "index", Type: command.ArgInteger},
			{Name: "value", Type: command.ArgString},
		}},
	},
}

func armset(c *engine.Ctx) {
	if len(c.Args)%2 != 0 {
		c.Out.Error(reply.WrongArity(c.Name))
		return
	}
	indexes, ok := appendIndexArgs(make([]uint64, 0, smallIndexCount), c, 2)
	if !ok {
		return
	}
	a, ok := findOrCreate(c)
	if !ok {
		return
	}
	added := int64(0)
	for i, index := range indexes {
		added += a.set(index, c.Args[3+2*i])
	}
	c.Changed(engine.NotifyArray, "armset")
	c.Out.Int(added)
}
