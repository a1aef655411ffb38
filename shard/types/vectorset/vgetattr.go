package vectorset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var vgetattrSpec = command.Spec{
	Name:       "vgetattr",
	Number:     712,
	Group:      command.GroupModule,
	Module:     command.VectorSetModule,
	Since:      "8.0.0",
	Summary:    "Returns the attributes of an element of a vector set",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "element", Type: command.ArgString},
	},
}

func vgetattr(c *engine.Ctx) {
	if s, id, ok := findElement(c, (*reply.Writer).Null); ok {
		writeAttributes(c.Out, s.graph.Node(id).Attributes)
	}
}

func writeAttributes(w *reply.Writer, attributes string) {
	if attributes == "" {
		w.Null()
	} else {
		w.BulkString(attributes)
	}
}
