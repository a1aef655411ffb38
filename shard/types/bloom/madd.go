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
	v, ok := bytevalue.Open(c, Kind)
	change := func() bool {
		e := editor{value: v}
		if !e.open(c, o, len(items)) || !filter.EachItem(c, items, func(item []byte) bool { return !e.add(item) }) {
			return false
		}
		bytevalue.Changed(c)
		return true
	}
	switch {
	case !ok:
	case v.Exists() && chain(v.Bytes()).staysWithinLimits(len(items)): // A journal would slow the usual case.
		change()
	default:
		c.Undoable(change)
	}
}

// staysWithinLimits reports whether n more items certainly need neither a new layer nor too much work.
func (ch chain) staysWithinLimits(n int) bool {
	newest, probes := ch.measure()
	return uint64(n) <= layer(ch[newest:]).room() && filter.Work(2*n*probes) <= filter.NewWork(n)
}
