package cuckoo

import (
	"bytes"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/filter"
)

var countSpec = command.Spec{
	Name:       "cf.count",
	Number:     792,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Estimates how many copies of an item a cuckoo filter holds",
	Complexity: "O(T), where T is the number of tables",
	Arity:      3,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	ACL:        command.CatRead | command.CatCuckoo,
	Keys:       filter.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg, filter.ItemArg},
}

// count counts a bucket twice if both hashes select it, as RedisBloom does.
func count(c *engine.Ctx) {
	ch, ok := findForLookup(c)
	if !ok {
		return
	}
	x, n := entryOf(c.Args[2]), 0
	for i := 0; ch != nil && i < ch.tableCount(); i++ {
		t := ch.table(i)
		for _, hash := range [...]uint64{x.hash, x.otherHash()} {
			n += bytes.Count(ch[t.bucket(hash):][:t.bucketSize], []byte{x.fingerprint})
		}
	}
	c.Out.Int(int64(n))
}
