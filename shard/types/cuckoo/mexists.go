package cuckoo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/filter"
)

var mexistsSpec = command.Spec{
	Name:       "cf.mexists",
	Number:     800,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Tests which of several items a cuckoo filter may contain",
	Complexity: "O(N*T) for N items and T tables",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	ACL:        command.CatRead | command.CatCuckoo,
	Keys:       filter.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg, filter.ItemsArg},
}

func mexists(c *engine.Ctx) {
	ch, ok := findForLookup(c)
	if !ok {
		return
	}
	items := c.Args[2:]
	work := filter.NewWork(len(items))
	filter.EachItem(c, items, func(item []byte) bool {
		if work.AllowsItem(c) {
			c.Out.Bool(ch != nil && ch.contains(entryOf(item), &work))
		}
		return true
	})
}
