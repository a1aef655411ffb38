package vectorset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var vcardSpec = command.Spec{
	Name:       "vcard",
	Number:     709,
	Group:      command.GroupModule,
	Module:     command.VectorSetModule,
	Since:      "8.0.0",
	Summary:    "Returns the number of elements in a vector set",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

func vcard(c *engine.Ctx) {
	if s, ok := find(c); ok {
		c.Out.Int(int64(s.graph.Len()))
	}
}
