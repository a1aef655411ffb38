package array

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var arlenSpec = command.Spec{
	Name:       "arlen",
	Number:     699,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Returns the length of an array, which is its highest index plus one",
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

func arlen(c *engine.Ctx) {
	if a, ok := find(c); ok {
		writeIndex(c.Out, a.length())
	}
}
