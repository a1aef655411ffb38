package array

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var armgetSpec = command.Spec{
	Name:       "armget",
	Number:     700,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Returns the elements of an array at several indexes",
	Complexity: "O(N), where N is the number of indexes",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "index", Type: command.ArgInteger, Multiple: true},
	},
}

func armget(c *engine.Ctx) {
	a, ok := find(c) // as in Redis, the type is checked before the indexes
	if !ok {
		return
	}
	indexes, ok := appendIndexArgs(make([]uint64, 0, smallIndexCount), c, 1)
	if !ok {
		return
	}
	c.Out.Array(len(indexes))
	for _, index := range indexes {
		a.writeValue(c.Out, index)
	}
}
