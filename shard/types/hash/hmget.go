package hash

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var hmgetSpec = command.Spec{
	Name:       "hmget",
	Number:     108,
	Group:      command.GroupHash,
	Since:      "2.0.0",
	Summary:    "Returns the values of multiple hash fields",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "field", Type: command.ArgString, Multiple: true},
	},
}

func hmget(c *engine.Ctx) {
	h, ok := find(c)
	if !ok {
		return
	}
	fields := c.Args[2:]
	c.Out.Array(len(fields))
	for _, field := range fields {
		writeField(c, &h, field)
	}
}
