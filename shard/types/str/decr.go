package str

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var decrSpec = command.Spec{
	Name:       "decr",
	Number:     73,
	Group:      command.GroupString,
	Since:      "1.0.0",
	Summary:    "Subtracts one from the integer stored at a key",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatString,
	Keys:       command.Key1(command.RW | command.Access | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

var decrbySpec = command.Spec{
	Name:       "decrby",
	Number:     74,
	Group:      command.GroupString,
	Since:      "1.0.0",
	Summary:    "Subtracts a number from the integer stored at a key",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatString,
	Keys:       command.Key1(command.RW | command.Access | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "decrement", Type: command.ArgInteger},
	},
}

const errDecrOverflow reply.Error = "ERR decrement would overflow"

func decr(c *engine.Ctx) { addInt(c, -1) }

func decrby(c *engine.Ctx) {
	n, ok := c.Int(2)
	if !ok {
		return
	}
	if n == math.MinInt64 { // cannot be negated
		c.Out.Error(errDecrOverflow)
		return
	}
	addInt(c, -n)
}
