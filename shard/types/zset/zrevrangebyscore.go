package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var zrevrangebyscoreSpec = command.Spec{
	Name:       "zrevrangebyscore",
	Number:     260,
	Group:      command.GroupSortedSet,
	Since:      "2.2.0",
	Summary:    "Returns the members whose scores are within a range, highest first",
	Complexity: "O(log(N)+M), where N is the size of the sorted set and M is the number of members returned",
	Arity:      -4,
	Flags:      command.ReadOnly,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "max", Type: command.ArgDouble},
		{Name: "min", Type: command.ArgDouble},
		{Name: "withscores", Type: command.ArgPureToken, Token: "WITHSCORES", Optional: true},
		{Name: "limit", Type: command.ArgBlock, Token: "LIMIT", Optional: true, Args: []command.Arg{
			{Name: "offset", Type: command.ArgInteger},
			{Name: "count", Type: command.ArgInteger},
		}},
	},
	History: []command.Change{
		{Since: "2.1.6", Description: "`min` and `max` may be exclusive."},
	},
	Deprecated: "6.2.0",
	ReplacedBy: "`ZRANGE` with `REV` and `BYSCORE`",
}

func zrevrangebyscore(c *engine.Ctx) {
	writeRange(c, rangeQuery{by: byScore, reverse: true, fixed: true})
}
