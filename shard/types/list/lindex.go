package list

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var lindexSpec = command.Spec{
	Name:       "lindex",
	Number:     122,
	Group:      command.GroupList,
	Since:      "1.0.0",
	Summary:    "Returns the element at an index in a list",
	Complexity: "O(N), where N is the number of elements traversed; O(1) at either end",
	Arity:      3,
	Flags:      command.ReadOnly,
	ACL:        command.CatList,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "index", Type: command.ArgInteger},
	},
}

func lindex(c *engine.Ctx) {
	l, r, ok := find(c)
	if !ok {
		return
	}
	if r == 0 { // as in Redis, this is checked before the index is parsed
		c.Out.Null()
		return
	}
	i, ok := c.Int(2)
	if !ok {
		return
	}
	cur := l.at(int(i))
	if !cur.Valid() {
		c.Out.Null()
		return
	}
	writeValue(c.Out, cur.Value())
}
