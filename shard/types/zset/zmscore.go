package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var zmscoreSpec = command.Spec{
	Name:       "zmscore",
	Number:     245,
	Group:      command.GroupSortedSet,
	Since:      "6.2.0",
	Summary:    "Returns the scores of multiple members",
	Complexity: "O(N), where N is the number of members given",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "member", Type: command.ArgString, Multiple: true},
	},
}

func zmscore(c *engine.Ctx) {
	z, _, ok := find(c)
	if !ok {
		return
	}
	c.Out.Array(len(c.Args) - 2)
	for _, member := range c.Args[2:] {
		writeScore(c, &z, member)
	}
}
