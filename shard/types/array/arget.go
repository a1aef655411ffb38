package array

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var argetSpec = command.Spec{
	Name:       "arget",
	Number:     693,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Returns the element of an array at an index",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "index", Type: command.ArgInteger},
	},
}

func arget(c *engine.Ctx) {
	a, ok := find(c) // as in Redis, the type is checked before the index
	if !ok {
		return
	}
	if index, ok := indexArg(c, 2); ok {
		a.writeValue(c.Out, index)
	}
}
