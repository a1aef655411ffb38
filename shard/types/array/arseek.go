package array

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var arseekSpec = command.Spec{
	Name:       "arseek",
	Number:     706,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Sets the insert index of an array",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "index", Type: command.ArgInteger},
	},
}

func arseek(c *engine.Ctx) {
	next, ok := parseUnsigned(c.Args[2]) // This may exceed maxIndex, because ARINSERT can leave it there too.
	if !ok {
		c.Out.Error(errIndex)
		return
	}
	switch a, ok := find(c); {
	case !ok:
	case a == missing:
		c.Out.Int(0)
	default:
		a.setNext(next)
		c.Changed(engine.NotifyArray, "arseek")
		c.Out.Int(1)
	}
}
