package array

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var arcountSpec = command.Spec{
	Name:       "arcount",
	Number:     690,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Returns the number of elements in an array",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

func arcount(c *engine.Ctx) {
	if a, ok := find(c); ok {
		c.Out.Int(int64(a.elements.Count()))
	}
}
