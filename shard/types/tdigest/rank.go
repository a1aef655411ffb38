package tdigest

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var rankSpec = command.Spec{
	Name:       "tdigest.rank",
	Number:     830,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.0",
	Summary:    "Estimates the number of a t-digest's observations below each value",
	Complexity: "O((N+C) log C) for N arguments and a compression of C",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatFast | command.CatTDigest,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg, {Name: "value", Type: command.ArgDouble, Multiple: true}},
}

var revrankSpec = command.Spec{
	Name:       "tdigest.revrank",
	Number:     831,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.0",
	Summary:    "Estimates the number of a t-digest's observations above each value",
	Complexity: "O((N+C) log C) for N arguments and a compression of C",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatFast | command.CatTDigest,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg, {Name: "value", Type: command.ArgDouble, Multiple: true}},
}

var parseValue = anyFloat("ERR T-Digest: error parsing value")

const (
	rankBeforeFirst = -1
	rankIfEmpty     = -2
)

// rank counts half of the observations that equal x. Like revrank, it rounds a half down.
func rank(out *reply.Writer, d *centroid.Distribution, x float64) {
	writeRank(out, d, x < d.Min, math.Ceil(float64(d.CDF(x)*float64(d.Weight))-0.5))
}

func revrank(out *reply.Writer, d *centroid.Distribution, x float64) {
	writeRank(out, d, x > d.Max, float64(d.Weight)-math.Round(d.CDF(x)*float64(d.Weight)))
}

func writeRank(out *reply.Writer, d *centroid.Distribution, beforeFirst bool, estimate float64) {
	switch {
	case d.Weight == 0:
		out.Int(rankIfEmpty)
	case beforeFirst:
		out.Int(rankBeforeFirst)
	case estimate >= float64(d.Weight): // The estimate may have been rounded up to 2^63.
		out.Int(d.Weight)
	default:
		out.Int(int64(estimate))
	}
}
