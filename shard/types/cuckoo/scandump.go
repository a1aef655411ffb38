package cuckoo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/filter"
)

var scandumpSpec = command.Spec{
	Name:       "cf.scandump",
	Number:     802,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Returns the next chunk of a cuckoo filter, for CF.LOADCHUNK",
	Complexity: "O(N), where N is the size of the chunk",
	Arity:      3,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	ACL:        command.CatRead | command.CatCuckoo,
	Keys:       filter.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg, filter.IteratorArg},
}

const errPosition reply.Error = "Invalid position"

// scandump returns no chunks at all for a filter without items, as RedisBloom does.
func scandump(c *engine.Ctx) {
	position, ok := num.ParseInt(c.Args[2])
	if !ok || position < 0 {
		c.Out.Error(errPosition)
		return
	}
	v, ok := filter.Require(c, Kind)
	if !ok {
		return
	}
	ch := chain(v.Bytes())
	switch from, to := ch.locate(position); {
	case ch.items() == 0, position > 0 && from == to:
		c.Out.Array(2)
		c.Out.Int(0)
		c.Out.Null()
	case position == 0:
		filter.WriteHeader(c, ch[:headerBytes])
	default:
		filter.WriteChunk(c, position, ch[from:to])
	}
}
