package tdigest

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var minSpec = command.Spec{
	Name:       "tdigest.min",
	Number:     826,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.0",
	Summary:    "Returns the lowest observation of a t-digest",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatFast | command.CatTDigest,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg},
}

var maxSpec = command.Spec{
	Name:       "tdigest.max",
	Number:     827,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.0",
	Summary:    "Returns the highest observation of a t-digest",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatFast | command.CatTDigest,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg},
}

func lowest(c *engine.Ctx) { writeExtreme(c, func(h centroid.Header) float64 { return h.Min }) }

func highest(c *engine.Ctx) { writeExtreme(c, func(h centroid.Header) float64 { return h.Max }) }

func writeExtreme(c *engine.Ctx, extreme func(centroid.Header) float64) {
	v, ok := sketch.Open(c, Kind, ErrNoKey)
	if !ok {
		return
	}
	if h := centroid.DecodeHeader(v.Bytes()); h.Weight > 0 {
		c.Out.Double(extreme(h))
	} else {
		c.Out.Double(math.NaN())
	}
}
