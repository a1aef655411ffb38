package bloom

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

var addSpec = command.Spec{
	Name:       "bf.add",
	Number:     778,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Records an item in a Bloom filter, creating the filter if needed",
	Complexity: "O(K), where K is the number of hashes in all layers",
	Arity:      3,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatBloom,
	Keys:       filter.WriteKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg, filter.ItemArg},
}

func add(c *engine.Ctx) {
	v, ok := bytevalue.Open(c, Kind)
	e := editor{value: v}
	if ok && e.open(c, defaultOptions(c), 1) {
		e.add(c.Args[2])
		bytevalue.Changed(c)
	}
}
