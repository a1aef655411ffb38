package set

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var saddSpec = command.Spec{
	Name:       "sadd",
	Number:     177,
	Group:      command.GroupSet,
	Since:      "1.0.0",
	Summary:    "Adds members to a set",
	Complexity: "O(N), where N is the number of members given",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatSet,
	Keys:       command.Key1(command.RW | command.Insert),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "member", Type: command.ArgString, Multiple: true},
	},
	History: []command.Change{
		{Since: "2.4.0", Description: "Accepts multiple members."},
	},
}

func sadd(c *engine.Ctx) {
	s, ok := find(c)
	if !ok {
		return
	}
	added := s.Add(c.Cfg, c.Args[2:]...)
	if added > 0 {
		c.Changed(engine.NotifySet, "sadd")
	}
	c.Out.Int(added)
}
