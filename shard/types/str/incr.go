package str

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var incrSpec = command.Spec{
	Name:       "incr",
	Number:     116,
	Group:      command.GroupString,
	Since:      "1.0.0",
	Summary:    "Adds one to the integer stored at a key",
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

var incrbySpec = command.Spec{
	Name:       "incrby",
	Number:     117,
	Group:      command.GroupString,
	Since:      "1.0.0",
	Summary:    "Adds a number to the integer stored at a key",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatString,
	Keys:       command.Key1(command.RW | command.Access | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "increment", Type: command.ArgInteger},
	},
}

func incr(c *engine.Ctx) { addInt(c, 1) }

func incrby(c *engine.Ctx) {
	if n, ok := c.Int(2); ok {
		addInt(c, n)
	}
}

// addInt adds delta to the integer at the key. A missing key counts as 0.
func addInt(c *engine.Ctx, delta int64) {
	r, ok := c.FindString()
	if !ok {
		return
	}
	n := int64(0)
	if r != 0 {
		var isInt bool
		if n, isInt = c.IntOf(r); !isInt {
			c.Out.Error(reply.ErrNotInteger)
			return
		}
	}
	sum := n + delta
	if delta > 0 && sum < n || delta < 0 && sum > n {
		c.Out.Error(reply.ErrOverflow)
		return
	}
	if r != 0 && c.KS.IsInt(r) {
		c.KS.ReplaceInt(&c.Key, r, sum)
	} else {
		putInt(c, r, sum, expiryOf(c, r))
	}
	c.Changed(engine.NotifyString, "incrby")
	c.Out.Int(sum)
}
