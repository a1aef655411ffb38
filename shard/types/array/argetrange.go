package array

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var argetrangeSpec = command.Spec{
	Name:       "argetrange",
	Number:     694,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Returns the element of an array, or a null, for every index in a range",
	Complexity: "O(N), where N is the number of indexes in the range",
	Arity:      4,
	Flags:      command.ReadOnly,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "start", Type: command.ArgInteger},
		{Name: "end", Type: command.ArgInteger},
	},
}

// maxRange is the number of indexes that ARGETRANGE accepts, as in Redis.
const maxRange = 1_000_000

const errRange reply.Error = "ERR range exceeds maximum of 1000000 items"

func argetrange(c *engine.Ctx) {
	s, ok := spanArgs(c)
	if !ok {
		return
	}
	switch a, ok := find(c); {
	case !ok:
	case s.distance(s.last) >= maxRange:
		c.Out.Error(errRange)
	default:
		if n := int(s.distance(s.last)) + 1; !c.ExceedsBudget(n) {
			c.Out.Array(n)
			a.writeSpan(c.Out, s)
		}
	}
}
