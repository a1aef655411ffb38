package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var zremrangebylexSpec = command.Spec{
	Name:       "zremrangebylex",
	Number:     255,
	Group:      command.GroupSortedSet,
	Since:      "2.8.9",
	Summary:    "Removes the members within a lexicographic range",
	Complexity: "O(log(N)+M), where N is the size of the sorted set and M is the number of members removed",
	Arity:      4,
	Flags:      command.Write,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RW | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "min", Type: command.ArgString},
		{Name: "max", Type: command.ArgString},
	},
}

func zremrangebylex(c *engine.Ctx) {
	members, ok := parseLexRange(c.Args[2], c.Args[3])
	if !ok {
		c.Out.Error(reply.ErrMinMaxLex)
		return
	}
	removeWindow(c, "zremrangebylex", func(z ZSet) Window { return z.lexWindow(&members, false) })
}
