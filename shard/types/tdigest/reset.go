package tdigest

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var resetSpec = command.Spec{
	Name:       "tdigest.reset",
	Number:     824,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.0",
	Summary:    "Removes all observations from a t-digest",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatFast | command.CatTDigest,
	Keys:       sketch.WriteKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg},
}

func reset(c *engine.Ctx) {
	v, ok := sketch.Open(c, Kind, ErrNoKey)
	if !ok {
		return
	}
	h := centroid.Empty(centroid.DecodeHeader(v.Bytes()).Compression)
	h.Encode(v.Edit(0, centroid.HeaderBytes))
	bytevalue.Changed(c)
	c.Out.OK()
}
