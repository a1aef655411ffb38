package bloom

import (
	"fmt"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/filter"
)

var debugSpec = command.Spec{
	Name:       "bf.debug",
	Number:     780,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Describes each layer of a Bloom filter",
	Complexity: "O(L), where L is the number of layers",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	ACL:        command.CatRead | command.CatBloom,
	Keys:       filter.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg},
}

func debug(c *engine.Ctx) {
	v, ok := filter.Require(c, Kind)
	if !ok {
		return
	}
	ch, hashBits := chain(v.Bytes()), 32
	if ch.flags()&wideHash != 0 {
		hashBits = 64
	}
	c.Out.Array(1 + ch.layerCount())
	c.Out.BulkString(fmt.Sprintf("size:%d", ch.count()))
	for _, l := range ch.layers() {
		c.Out.BulkString(fmt.Sprintf("bytes:%d bits:%d hashes:%d hashwidth:%d capacity:%d size:%d ratio:%.6g",
			len(l.table()), l.bits(), l.hashes(), hashBits, l.capacity(), l.count(), l.errorRate()))
	}
}
