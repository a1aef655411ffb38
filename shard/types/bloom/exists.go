package bloom

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/filter"
)

var existsSpec = command.Spec{
	Name:       "bf.exists",
	Number:     781,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Tests whether a Bloom filter may contain an item",
	Complexity: "O(K), where K is the number of hashes in all layers",
	Arity:      3,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	ACL:        command.CatRead | command.CatBloom,
	Keys:       filter.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg, filter.ItemArg},
}

func exists(c *engine.Ctx) {
	if ch, ok := findForLookup(c); ok {
		work := filter.NewWork(1)
		c.Out.Bool(ch != nil && ch.contains(ch.hash(c.Args[2]), &work))
	}
}

// findForLookup returns the command's filter, or nil if the key holds none. ok is false if looking up the remaining
// arguments exceeds the command's budget.
func findForLookup(c *engine.Ctx) (ch chain, ok bool) {
	v := filter.Find(c, Kind)
	_, probes := chain(v.Bytes()).measure()
	return v.Bytes(), !c.ExceedsBudget(probes * len(c.Args[2:]))
}
