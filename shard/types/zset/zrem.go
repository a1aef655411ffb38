package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var zremSpec = command.Spec{
	Name:       "zrem",
	Number:     254,
	Group:      command.GroupSortedSet,
	Since:      "1.2.0",
	Summary:    "Removes members from a sorted set",
	Complexity: "O(M*log(N)), where N is the size of the sorted set and M is the number of members removed",
	Arity:      -3,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RW | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "member", Type: command.ArgString, Multiple: true},
	},
	History: []command.Change{
		{Since: "2.4.0", Description: "Accepts multiple members."},
	},
}

func zrem(c *engine.Ctx) {
	z, r, ok := find(c)
	if !ok {
		return
	}
	removed := 0
	if r != 0 {
		for _, member := range c.Args[2:] {
			if pos := z.Find(member); pos.Found {
				z.Remove(pos, member)
				removed++
			}
		}
	}
	if removed > 0 {
		z.Store()
		c.Changed(engine.NotifyZSet, "zrem")
		deleteIfEmpty(c, &z)
	}
	c.Out.Int(int64(removed))
}
