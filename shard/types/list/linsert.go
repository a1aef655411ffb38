package list

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var linsertSpec = command.Spec{
	Name:       "linsert",
	Number:     123,
	Group:      command.GroupList,
	Since:      "2.2.0",
	Summary:    "Inserts an element before or after another element of a list",
	Complexity: "O(N), where N is the number of elements before the pivot; O(1) near the head",
	Arity:      5,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatList,
	Keys:       command.Key1(command.RW | command.Insert),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "where", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "before", Type: command.ArgPureToken, Token: "BEFORE"},
			{Name: "after", Type: command.ArgPureToken, Token: "AFTER"},
		}},
		{Name: "pivot", Type: command.ArgString},
		{Name: "element", Type: command.ArgString},
	},
}

func linsert(c *engine.Ctx) {
	after := c.ArgIs(2, "AFTER")
	if !after && !c.ArgIs(2, "BEFORE") {
		c.Out.Error(reply.ErrSyntax)
		return
	}
	l, r, ok := find(c)
	if !ok || r != 0 && c.ExceedsBudget(l.Len()) {
		return
	}
	if r == 0 {
		c.Out.Int(0)
		return
	}
	if !l.Insert(c.Cfg, c.Args[3], c.Args[4], after) {
		c.Out.Int(-1)
		return
	}
	c.Changed(engine.NotifyList, "linsert")
	c.Out.Int(int64(l.Len()))
}
