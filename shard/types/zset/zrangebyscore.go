package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var zrangebyscoreSpec = command.Spec{
	Name:       "zrangebyscore",
	Number:     251,
	Group:      command.GroupSortedSet,
	Since:      "1.0.5",
	Summary:    "Returns the members whose scores are within a range",
	Complexity: "O(log(N)+M), where N is the size of the sorted set and M is the number of members returned",
	Arity:      -4,
	Flags:      command.ReadOnly,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "min", Type: command.ArgDouble},
		{Name: "max", Type: command.ArgDouble},
		{Name: "withscores", Type: command.ArgPureToken, Token: "WITHSCORES", Since: "2.0.0", Optional: true},
		{Name: "limit", Type: command.ArgBlock, Token: "LIMIT", Optional: true, Args: []command.Arg{
			{Name: "offset", Type: command.ArgInteger},
			{Name: "count", Type: command.ArgInteger},
		}},
	},
	History: []command.Change{
		{Since: "2.0.0", Description: "Adds the `WITHSCORES` option."},
	},
	Deprecated: "6.2.0",
	ReplacedBy: "`ZRANGE` with `BYSCORE`",
}

func zrangebyscore(c *engine.Ctx) { writeRange(c, rangeQuery{by: byScore, fixed: true}) }
