package cuckoo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

var compactSpec = command.Spec{
	Name:       "cf.compact",
	Number:     791,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Moves the entries of a cuckoo filter to its older tables, and frees the emptied ones",
	Complexity: "O(N*T), where N is the size of the filter and T is the number of tables",
	Arity:      2,
	Flags:      command.Write | command.Module | command.Fast,
	ACL:        command.CatWrite | command.CatCuckoo,
	Keys:       filter.WriteKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg},
}

func compact(c *engine.Ctx) {
	switch e := newEditor(c, filter.Find(c, Kind), 0); {
	case !e.value.Exists():
		c.Out.Error("Cuckoo filter was not found")
	case !c.ExceedsBudget(e.chain().compactionCost()):
		e.compact(true)
		bytevalue.Changed(c)
		c.Out.OK()
	}
}

// compactionCost returns an upper bound on the number of probes in a compaction.
func (ch chain) compactionCost() int { return len(ch) * (ch.tableCount() - 1) * probesPerTable }

// compact drains the tables, starting with the newest, and removes the empty ones from the end. Unless thorough is set,
// it stops at the first table that it cannot empty. It also stops at the work limit, which leaves a correct filter.
func (e *editor) compact(thorough bool) {
	for i := e.chain().tableCount() - 1; i > 0 && e.work >= 0; i-- {
		if e.drain(i) && i == e.chain().tableCount()-1 {
			e.work.ChargeResize(e.c)
			e.value.Resize(e.chain().table(i).offset)
			e.setField(headerTables, uint64(i))
		} else if !thorough {
			break
		}
	}
	e.setField(headerDeletions, 0)
	engine.Scratch[lastCompaction](e.c).incomplete = e.work < 0
}

// drain moves each entry of table i to the oldest table that has room for it, and reports whether all have moved. The
// index of an entry's bucket can serve as its hash, because no older table has more buckets.
func (e *editor) drain(i int) (emptied bool) {
	ch, t := e.chain(), e.chain().table(i)
	emptied = true
	for slot, fingerprint := range ch[t.offset:t.end()] {
		if fingerprint == empty {
			continue
		}
		if e.work < 0 {
			return false
		}
		x, free := entry{uint64(slot / t.bucketSize), fingerprint}, 0
		for older := 0; older < i && free == 0; older++ {
			free = ch.find(older, x, empty, &e.work)
		}
		if free == 0 {
			emptied = false
		} else {
			e.swap(free, e.swap(t.offset+slot, empty))
		}
	}
	return emptied
}

type lastCompaction struct{ incomplete bool }

// StoppedEarly reports whether the CF.DEL or CF.COMPACT that has just changed the filter val has reached the work
// limit. The same command would then have a different result in Redis.
func StoppedEarly(c *engine.Ctx, val []byte) bool {
	return chain(val).deletions() == 0 && engine.Scratch[lastCompaction](c).incomplete
}
