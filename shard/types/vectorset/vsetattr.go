package vectorset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var vsetattrSpec = command.Spec{
	Name:       "vsetattr",
	Number:     719,
	Group:      command.GroupModule,
	Module:     command.VectorSetModule,
	Since:      "8.0.0",
	Summary:    "Sets or removes the attributes of an element of a vector set",
	Complexity: "O(1)",
	Arity:      4,
	Flags:      command.Write | command.Module | command.Fast,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "element", Type: command.ArgString},
		{Name: "json", Type: command.ArgString},
	},
}

// vsetattr accepts any text, as Redis does. A filter never matches a member that it cannot read.
func vsetattr(c *engine.Ctx) {
	if s, id, ok := findElement(c, writeFalse); ok {
		s.setAttributes(id, string(c.Args[3]))
		s.changed(c)
		c.Out.Bool(true)
	}
}
