package suggestion

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var suglenSpec = command.Spec{
	Name:       "ft.suglen",
	Number:     958,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.0.0",
	Summary:    "Returns the number of strings in a suggestion dictionary",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatSearch,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

func suglen(c *engine.Ctx) {
	if d, ok := find(c); ok {
		c.Out.Int(int64(d.trie.Len()))
	}
}
