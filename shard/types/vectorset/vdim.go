package vectorset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var vdimSpec = command.Spec{
	Name:       "vdim",
	Number:     710,
	Group:      command.GroupModule,
	Module:     command.VectorSetModule,
	Since:      "8.0.0",
	Summary:    "Returns the dimension of the vectors that a vector set stores",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

const errNoKey reply.Error = "ERR key does not exist"

func vdim(c *engine.Ctx) {
	switch s, ok := find(c); {
	case !ok:
	case s == missing:
		c.Out.Error(errNoKey)
	default:
		c.Out.Int(int64(s.space.Dim))
	}
}
