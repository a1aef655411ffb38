package vectorset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var vremSpec = command.Spec{
	Name:       "vrem",
	Number:     718,
	Group:      command.GroupModule,
	Module:     command.VectorSetModule,
	Since:      "8.0.0",
	Summary:    "Removes an element from a vector set",
	Complexity: "O(log(N)+M^2), where N is the number of elements and M is the number of neighbors",
	Arity:      3,
	Flags:      command.Write | command.Module,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "element", Type: command.ArgString},
	},
}

func vrem(c *engine.Ctx) {
	s, id, ok := findElement(c, writeFalse)
	if !ok {
		return
	}
	if s.graph.Len() == 1 {
		c.KS.Remove(&c.Key, c.KS.Peek(&c.Key))
		c.Changed(noEvent, "")
	} else {
		s.remove(id)
		s.changed(c)
	}
	c.Out.Bool(true)
}
