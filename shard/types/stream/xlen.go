package stream

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var xlenSpec = command.Spec{
	Name:       "xlen",
	Number:     348,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Returns the number of entries in a stream",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RO),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

func xlen(c *engine.Ctx) {
	s, ok := find(c)
	switch {
	case !ok:
	case s == nil:
		c.Out.Int(0)
	default:
		c.Out.Int(int64(s.entries.n))
	}
}
