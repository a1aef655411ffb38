package tdigest

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var infoSpec = command.Spec{
	Name:       "tdigest.info",
	Number:     835,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.0",
	Summary:    "Describes a t-digest",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatFast | command.CatTDigest,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg},
}

// overheadBytes is what RedisBloom reports as memory usage beyond the size of Troupe's value.
const overheadBytes = 8

func info(c *engine.Ctx) {
	v, ok := sketch.Open(c, Kind, ErrNoKey)
	if !ok {
		return
	}
	h := centroid.DecodeHeader(v.Bytes())
	c.Out.Map(9)
	sketch.WriteField(c, "Compression", int64(h.Compression))
	sketch.WriteField(c, "Capacity", int64(h.Capacity()))
	sketch.WriteField(c, "Merged nodes", int64(h.MergedLen))
	sketch.WriteField(c, "Unmerged nodes", int64(h.Len-h.MergedLen))
	sketch.WriteField(c, "Merged weight", h.MergedWeight)
	sketch.WriteField(c, "Unmerged weight", h.Weight-h.MergedWeight)
	sketch.WriteField(c, "Observations", h.Weight)
	sketch.WriteField(c, "Total compressions", h.Compressions)
	sketch.WriteField(c, "Memory usage", int64(h.Size()+overheadBytes))
}
