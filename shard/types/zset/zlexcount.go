package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var zlexcountSpec = command.Spec{
	Name:       "zlexcount",
	Number:     243,
	Group:      command.GroupSortedSet,
	Since:      "2.8.9",
	Summary:    "Counts the members within a lexicographic range",
	Complexity: "O(log(N)), where N is the size of the sorted set",
	Arity:      4,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "min", Type: command.ArgString},
		{Name: "max", Type: command.ArgString},
	},
}

func zlexcount(c *engine.Ctx) {
	members, ok := parseLexRange(c.Args[2], c.Args[3])
	if !ok {
		c.Out.Error(reply.ErrMinMaxLex)
		return
	}
	z, r, ok := find(c)
	switch {
	case !ok:
	case r == 0:
		c.Out.Int(0)
	default:
		c.Out.Int(int64(z.lexWindow(&members, false).N))
	}
}
