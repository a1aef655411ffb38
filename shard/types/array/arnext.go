package array

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var arnextSpec = command.Spec{
	Name:       "arnext",
	Number:     702,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Returns the insert index of an array",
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

func arnext(c *engine.Ctx) {
	switch a, ok := find(c); {
	case !ok:
	case a.next > maxIndex:
		c.Out.Null()
	default:
		writeIndex(c.Out, a.next)
	}
}
