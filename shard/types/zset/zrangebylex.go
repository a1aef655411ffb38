package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var zrangebylexSpec = command.Spec{
	Name:       "zrangebylex",
	Number:     250,
	Group:      command.GroupSortedSet,
	Since:      "2.8.9",
	Summary:    "Returns the members within a lexicographic range",
	Complexity: "O(log(N)+M), where N is the size of the sorted set and M is the number of members returned",
	Arity:      -4,
	Flags:      command.ReadOnly,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "min", Type: command.ArgString},
		{Name: "max", Type: command.ArgString},
		{Name: "limit", Type: command.ArgBlock, Token: "LIMIT", Optional: true, Args: []command.Arg{
			{Name: "offset", Type: command.ArgInteger},
			{Name: "count", Type: command.ArgInteger},
		}},
	},
	Deprecated: "6.2.0",
	ReplacedBy: "`ZRANGE` with `BYLEX`",
}

func zrangebylex(c *engine.Ctx) { writeRange(c, rangeQuery{by: byLex, fixed: true}) }
