package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var zscoreSpec = command.Spec{
	Name:       "zscore",
	Number:     263,
	Group:      command.GroupSortedSet,
	Since:      "1.2.0",
	Summary:    "Returns a member's score",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "member", Type: command.ArgString},
	},
}

func zscore(c *engine.Ctx) {
	z, _, ok := find(c)
	if ok {
		writeScore(c, &z, c.Args[2])
	}
}
