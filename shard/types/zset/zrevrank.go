package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var zrevrankSpec = command.Spec{
	Name:       "zrevrank",
	Number:     261,
	Group:      command.GroupSortedSet,
	Since:      "2.0.0",
	Summary:    "Returns a member's rank, counting from the highest score",
	Complexity: "O(log(N)), where N is the size of the sorted set",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "member", Type: command.ArgString},
		{Name: "withscore", Type: command.ArgPureToken, Token: "WITHSCORE", Optional: true},
	},
	History: []command.Change{
		{Since: "7.2.0", Description: "Adds the `WITHSCORE` option."},
	},
}

func zrevrank(c *engine.Ctx) { writeRank(c, true) }
