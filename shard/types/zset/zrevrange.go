package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var zrevrangeSpec = command.Spec{
	Name:       "zrevrange",
	Number:     258,
	Group:      command.GroupSortedSet,
	Since:      "1.2.0",
	Summary:    "Returns the members within a range of ranks, highest score first",
	Complexity: "O(log(N)+M), where N is the size of the sorted set and M is the number of members returned",
	Arity:      -4,
	Flags:      command.ReadOnly,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "start", Type: command.ArgInteger},
		{Name: "stop", Type: command.ArgInteger},
		{Name: "withscores", Type: command.ArgPureToken, Token: "WITHSCORES", Optional: true},
	},
	Deprecated: "6.2.0",
	ReplacedBy: "`ZRANGE` with `REV`",
}

func zrevrange(c *engine.Ctx) { writeRange(c, rangeQuery{by: byRank, reverse: true, fixed: true}) }
