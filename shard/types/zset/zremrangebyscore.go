package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var zremrangebyscoreSpec = command.Spec{
	Name:       "zremrangebyscore",
	Number:     257,
	Group:      command.GroupSortedSet,
	Since:      "1.2.0",
	Summary:    "Removes the members whose scores are within a range",
	Complexity: "O(log(N)+M), where N is the size of the sorted set and M is the number of members removed",
	Arity:      4,
	Flags:      command.Write,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RW | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "min", Type: command.ArgDouble},
		{Name: "max", Type: command.ArgDouble},
	},
}

func zremrangebyscore(c *engine.Ctx) {
	scores, ok := parseScoreRange(c.Args[2], c.Args[3])
	if !ok {
		c.Out.Error(reply.ErrMinMaxFloat)
		return
	}
	removeWindow(c, "zremrangebyscore", func(z ZSet) Window { return z.scoreWindow(&scores) })
}
