package suggestion

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var sugdelSpec = command.Spec{
	Name:       "ft.sugdel",
	Number:     956,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.0.0",
	Summary:    "Removes a string from a suggestion dictionary",
	Complexity: "O(L) for a string of length L",
	Arity:      3,
	Flags:      command.Write | command.Module,
	ACL:        command.CatWrite | command.CatSearch,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "string", Type: command.ArgString},
	},
}

func sugdel(c *engine.Ctx) {
	d, ok := find(c)
	if !ok {
		return
	}
	removed := 0
	if _, found := d.get(c.Args[2]); found {
		removed = 1
	}
	switch {
	case d != missing && d.trie.Len() == removed:
		c.KS.Remove(&c.Key, c.KS.Peek(&c.Key))
		c.Changed(noEvent, "")
	case removed > 0:
		d.Drop(c.Args[2])
		c.Changed(noEvent, "")
	}
	c.Out.Int(int64(removed))
}
