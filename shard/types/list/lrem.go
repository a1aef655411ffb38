package list

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var lremSpec = command.Spec{
	Name:       "lrem",
	Number:     132,
	Group:      command.GroupList,
	Since:      "1.0.0",
	Summary:    "Removes occurrences of a value from a list",
	Complexity: "O(N+M), where N is the length of the list and M is the number of elements removed",
	Arity:      4,
	Flags:      command.Write,
	ACL:        command.CatList,
	Keys:       command.Key1(command.RW | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "count", Type: command.ArgInteger},
		{Name: "element", Type: command.ArgString},
	},
}

func lrem(c *engine.Ctx) {
	count, from, ok := directedArg(c, 2)
	if !ok {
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
	removed := l.Remove(c.Args[3], from, count)
	if removed > 0 {
		c.Changed(engine.NotifyList, "lrem")
	}
	if l.Len() == 0 {
		c.DeleteEmpty()
	}
	c.Out.Int(removed)
}
