package cuckoo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/filter"
)

var existsSpec = command.Spec{
	Name:       "cf.exists",
	Number:     795,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Tests whether a cuckoo filter may contain an item",
	Complexity: "O(T), where T is the number of tables",
	Arity:      3,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	ACL:        command.CatRead | command.CatCuckoo,
	Keys:       filter.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg, filter.ItemArg},
}

func exists(c *engine.Ctx) {
	if ch, ok := findForLookup(c); ok {
		work := filter.NewWork(1)
		c.Out.Bool(ch != nil && ch.contains(entryOf(c.Args[2]), &work))
	}
}

// findForLookup returns the command's filter, or nil if the key holds none. ok is false if looking up the remaining
// arguments exceeds the command's budget.
func findForLookup(c *engine.Ctx) (ch chain, ok bool) {
	v := filter.Find(c, Kind)
	ch = v.Bytes()
	return ch, ch == nil || !c.ExceedsBudget(probesPerTable*ch.tableCount()*len(c.Args[2:]))
}
