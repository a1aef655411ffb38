package list

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var ltrimSpec = command.Spec{
	Name:       "ltrim",
	Number:     134,
	Group:      command.GroupList,
	Since:      "1.0.0",
	Summary:    "Trims a list to the elements between two indexes",
	Complexity: "O(N), where N is the number of elements removed",
	Arity:      4,
	Flags:      command.Write,
	ACL:        command.CatList,
	Keys:       command.Key1(command.RW | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "start", Type: command.ArgInteger},
		{Name: "stop", Type: command.ArgInteger},
	},
}

func ltrim(c *engine.Ctx) {
	start, stop, ok := rangeArgs(c)
	if !ok {
		return
	}
	l, r, ok := find(c)
	if !ok {
		return
	}
	if r != 0 {
		if _, kept := span(start, stop, l.Len()); kept > 0 && c.ExceedsBudget(l.Len()-kept) {
			return
		}
		trim(c, &l, start, stop)
	}
	c.Out.OK()
}

func trim(c *engine.Ctx, l *List, start, stop int64) {
	first, n := span(start, stop, l.Len())
	if n > 0 {
		l.Drop(right, l.Len()-first-n)
		l.Drop(left, first)
	}
	c.Changed(engine.NotifyList, "ltrim")
	if n == 0 {
		c.DeleteEmpty()
	}
}
