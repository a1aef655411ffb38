package cuckoo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

var loadchunkSpec = command.Spec{
	Name:       "cf.loadchunk",
	Number:     799,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Stores a chunk that CF.SCANDUMP has returned",
	Complexity: "O(N), where N is the size of the chunk, or of the filter for the first chunk",
	Arity:      4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatCuckoo,
	Keys:       filter.WriteKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg, filter.IteratorArg, filter.DataArg},
}

func loadchunk(c *engine.Ctx) {
	switch end, ok := num.ParseInt(c.Args[2]); {
	case !ok, end == 0:
		c.Out.Error(errPosition)
	case end == filter.HeaderPosition:
		loadHeader(c, c.Args[3])
	default:
		loadSlots(c, end, c.Args[3])
	}
}

// loadHeader creates a filter whose slots are empty. It ignores cf-max-expansions, because one insertion of many items
// can grow a filter beyond that. Both are as in RedisBloom.
func loadHeader(c *engine.Ctx, header chain) {
	switch size, ok := header.validSize(); {
	case !filter.RequireMissing(c, Kind):
	case len(header) != headerBytes:
		c.Out.Error("Invalid header")
	case !ok:
		c.Out.Error(errBadHeader)
	default:
		if v, ok := bytevalue.Create(c, Kind, uint64(size), filter.SizeLimit); ok {
			filter.StoreChunk(c, &v, 0, header)
		}
	}
}

const errBadHeader reply.Error = "Couldn't create filter!"

func loadSlots(c *engine.Ctx, end int64, chunk []byte) {
	v, ok := filter.Require(c, Kind)
	if !ok {
		return
	}
	from, to := chain(v.Bytes()).locate(end - int64(len(chunk)))
	if len(chunk) == 0 || len(chunk) > to-from {
		c.Out.Error("Couldn't load chunk!")
		return
	}
	filter.StoreChunk(c, &v, from, chunk)
}
