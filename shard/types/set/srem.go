package set

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var sremSpec = command.Spec{
	Name:       "srem",
	Number:     208,
	Group:      command.GroupSet,
	Since:      "1.0.0",
	Summary:    "Removes members from a set",
	Complexity: "O(N), where N is the number of members given",
	Arity:      -3,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatSet,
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

func srem(c *engine.Ctx) {
	s, ok := find(c)
	if !ok {
		return
	}
	removed := s.Remove(c.Args[2:]...)
	if removed > 0 {
		c.Changed(engine.NotifySet, "srem")
		if s.Len() == 0 {
			c.DeleteEmpty()
		}
	}
	c.Out.Int(removed)
}
