package cuckoo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

var delSpec = command.Spec{
	Name:       "cf.del",
	Number:     794,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Removes one copy of an item from a cuckoo filter",
	Complexity: "O(T), where T is the number of tables, plus an occasional compaction",
	Arity:      3,
	Flags:      command.Write | command.Module | command.Fast,
	ACL:        command.CatWrite | command.CatCuckoo,
	Keys:       filter.WriteKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg, filter.ItemArg},
}

// compactionRatio is the number of deletions per remaining item above which a deletion compacts the filter.
const compactionRatio = 0.1

func del(c *engine.Ctx) {
	e := newEditor(c, filter.Find(c, Kind), 1)
	if !e.value.Exists() {
		c.Out.Error("Not found")
		return
	}
	ch, x := e.chain(), entryOf(c.Args[2])
	at := ch.findNewest(x, x.fingerprint, &e.work)
	if at == 0 {
		c.Out.Bool(false)
		return
	}
	items, deletions := ch.items()-1, ch.deletions()+1
	compacts := ch.tableCount() > 1 && float64(deletions) > float64(items)*compactionRatio
	if compacts && c.ExceedsBudget(ch.compactionCost()) {
		return
	}
	e.swap(at, empty)
	e.setField(headerItems, items)
	e.setField(headerDeletions, deletions)
	if compacts {
		e.compact(false)
	}
	bytevalue.Changed(c)
	c.Out.Bool(true)
}
