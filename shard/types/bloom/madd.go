package bloom

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

var maddSpec = command.Spec{
	Name:       "bf.madd",
	Number:     785,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Records several items in a Bloom filter, creating the filter if needed",
	Complexity: "O(N*K) for N items, where K is the number of hashes in all layers",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatBloom,
	Keys:       filter.WriteKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg, filter.ItemsArg},
}

func madd(c *engine.Ctx) { addAll(c, defaultOptions(c), c.Args[2:]) }

// addAll replies with the result for each item. The array ends early at an item that finds a non-scaling filter full.
func addAll(c *engine.Ctx, o options, items [][]byte) {
	var e editor
	if !e.open(c, o, len(items)) {
		return
	}
	start, n := len(c.Out.Buf), 0
	for full := false; !full && n < len(items); n++ {
		full = e.add(items[n])
	}
	c.Out.ArrayAt(start, n)
	bytevalue.Changed(c)
}
