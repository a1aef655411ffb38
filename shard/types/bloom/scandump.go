package bloom

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/filter"
)

var scandumpSpec = command.Spec{
	Name:       "bf.scandump",
	Number:     788,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Returns the next chunk of a Bloom filter, for BF.LOADCHUNK",
	Complexity: "O(N), where N is the size of the chunk",
	Arity:      3,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	ACL:        command.CatRead | command.CatBloom,
	Keys:       filter.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg, filter.IteratorArg},
}

func scandump(c *engine.Ctx) {
	v, ok := filter.Require(c, Kind)
	if !ok {
		return
	}
	ch := chain(v.Bytes())
	position, ok := num.ParseInt(c.Args[2])
	switch from, to := ch.locate(position); {
	case !ok:
		c.Out.Error("Second argument must be numeric")
	case position == 0:
		headers := slices.Clone(ch[:chainHeaderBytes])
		for _, l := range ch.layers() {
			headers = append(headers, l[:layerHeaderBytes]...)
		}
		filter.WriteHeader(c, headers)
	case from == to:
		filter.WriteChunk(c, 0, nil)
	default:
		filter.WriteChunk(c, position, ch[from:to])
	}
}
