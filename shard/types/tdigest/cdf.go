package tdigest

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var cdfSpec = command.Spec{
	Name:       "tdigest.cdf",
	Number:     829,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.0",
	Summary:    "Estimates the fraction of a t-digest's observations below each value",
	Complexity: "O((N+C) log C) for N arguments and a compression of C",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatFast | command.CatTDigest,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg, {Name: "value", Type: command.ArgDouble, Multiple: true}},
}

var parseCDFValue = anyFloat("ERR T-Digest: error parsing cdf")

func cdf(out *reply.Writer, d *centroid.Distribution, x float64) { out.Double(d.CDF(x)) }
