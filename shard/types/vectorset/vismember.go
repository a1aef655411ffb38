package vectorset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var vismemberSpec = command.Spec{
	Name:       "vismember",
	Number:     714,
	Group:      command.GroupModule,
	Module:     command.VectorSetModule,
	Since:      "8.2.0",
	Summary:    "Reports whether a vector set has an element",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.ReadOnly | command.Module,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "element", Type: command.ArgString},
	},
}

func vismember(c *engine.Ctx) {
	if _, _, ok := findElement(c, writeFalse); ok {
		c.Out.Bool(true)
	}
}

func writeFalse(w *reply.Writer) { w.Bool(false) }
