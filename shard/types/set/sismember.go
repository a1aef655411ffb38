package set

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var sismemberSpec = command.Spec{
	Name:       "sismember",
	Number:     199,
	Group:      command.GroupSet,
	Since:      "1.0.0",
	Summary:    "Reports whether a set contains a member",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatSet,
	Keys:       command.Key1(command.RO),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "member", Type: command.ArgString},
	},
}

var smismemberSpec = command.Spec{
	Name:       "smismember",
	Number:     201,
	Group:      command.GroupSet,
	Since:      "6.2.0",
	Summary:    "Reports, for each of the given members, whether a set contains it",
	Complexity: "O(N), where N is the number of members given",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatSet,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "member", Type: command.ArgString, Multiple: true},
	},
}

func sismember(c *engine.Ctx) {
	if s, ok := find(c); ok {
		writeHas(c, &s, c.Args[2])
	}
}

func smismember(c *engine.Ctx) {
	s, ok := find(c)
	if !ok {
		return
	}
	members := c.Args[2:]
	c.Out.Array(len(members))
	for _, member := range members {
		writeHas(c, &s, member)
	}
}

func writeHas(c *engine.Ctx, s *Set, member []byte) {
	if s.Has(member) {
		c.Out.Int(1)
		return
	}
	c.Out.Int(0)
}
