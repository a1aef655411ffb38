package list

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var lsetSpec = command.Spec{
	Name:       "lset",
	Number:     133,
	Group:      command.GroupList,
	Since:      "1.0.0",
	Summary:    "Replaces the element at an index in a list",
	Complexity: "O(N), where N is the length of the list; O(1) at either end",
	Arity:      4,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatList,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "index", Type: command.ArgInteger},
		{Name: "element", Type: command.ArgString},
	},
}

func lset(c *engine.Ctx) {
	l, r, ok := find(c)
	if !ok {
		return
	}
	if r == 0 { // as in Redis, this is checked before the index is parsed
		c.Out.Error(reply.ErrNoSuchKey)
		return
	}
	i, ok := c.Int(2)
	if !ok {
		return
	}
	if !l.Set(c.Cfg, int(i), c.Args[3]) {
		c.Out.Error(reply.ErrIndexRange)
		return
	}
	c.Changed(engine.NotifyList, "lset")
	c.Out.OK()
}
