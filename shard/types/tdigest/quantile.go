package tdigest

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var quantileSpec = command.Spec{
	Name:       "tdigest.quantile",
	Number:     828,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.0",
	Summary:    "Estimates the values at quantiles of a t-digest",
	Complexity: "O((N+C) log C) for N arguments and a compression of C",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatFast | command.CatTDigest,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg, {Name: "quantile", Type: command.ArgDouble, Multiple: true}},
}

var parseQuantile = floatIn(0, 1, "ERR T-Digest: error parsing quantile", "ERR T-Digest: quantile should be in [0,1]")

func quantile(out *reply.Writer, d *centroid.Distribution, q float64) { out.Double(d.Quantile(q)) }
