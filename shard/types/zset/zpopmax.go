package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var zpopmaxSpec = command.Spec{
	Name:       "zpopmax",
	Number:     246,
	Group:      command.GroupSortedSet,
	Since:      "5.0.0",
	Summary:    "Removes and returns the members with the highest scores",
	Complexity: "O(log(N)*M), where N is the size of the sorted set and M is the number of members removed",
	Arity:      -2,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RW | command.Access | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "count", Type: command.ArgInteger, Optional: true},
	},
}

func zpopmax(c *engine.Ctx) { pop(c, popMax) }
