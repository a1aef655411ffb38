package generic

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types"
)

var typeSpec = command.Spec{
	Name:       "type",
	Number:     229,
	Group:      command.GroupGeneric,
	Since:      "1.0.0",
	Summary:    "Returns the type of a key's value",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatKeyspace,
	Keys:       command.Key1(command.RO),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

func typeOf(c *engine.Ctx) {
	r := c.FindNoTouch()
	if r == 0 {
		c.Out.Simple("none")
		return
	}
	c.Out.Simple(types.Of(c.KS.Kind(r)).Name)
}
