package tdigest

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var byrankSpec = command.Spec{
	Name:       "tdigest.byrank",
	Number:     832,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.0",
	Summary:    "Estimates the values at ranks of a t-digest, counted from the lowest",
	Complexity: "O((N+C) log C) for N arguments and a compression of C",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatFast | command.CatTDigest,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg, {Name: "rank", Type: command.ArgInteger, Multiple: true}},
}

var byrevrankSpec = command.Spec{
	Name:       "tdigest.byrevrank",
	Number:     833,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.0",
	Summary:    "Estimates the values at ranks of a t-digest, counted from the highest",
	Complexity: "O((N+C) log C) for N arguments and a compression of C",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatFast | command.CatTDigest,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg, {Name: "reverse_rank", Type: command.ArgInteger, Multiple: true}},
}

const (
	errRank         reply.Error = "ERR T-Digest: error parsing rank"
	errNegativeRank reply.Error = "ERR T-Digest: rank needs to be non negative"
)

func parseRank(arg []byte) (float64, reply.Error) {
	switch n, ok := num.ParseInt(arg); {
	case !ok:
		return 0, errRank
	case n < 0:
		return 0, errNegativeRank
	default:
		return float64(n), ""
	}
}

func byrank(out *reply.Writer, d *centroid.Distribution, rank float64) {
	switch n := float64(d.Weight); {
	case n == 0:
		out.Double(math.NaN())
	case rank == 0:
		out.Double(d.Min)
	case rank >= n:
		out.Double(math.Inf(1))
	default:
		out.Double(d.Quantile(rank / n))
	}
}

func byrevrank(out *reply.Writer, d *centroid.Distribution, rank float64) {
	switch n := float64(d.Weight); {
	case n == 0:
		out.Double(math.NaN())
	case rank == 0:
		out.Double(d.Max)
	case rank >= n:
		out.Double(math.Inf(-1))
	default:
		out.Double(d.Quantile((n - rank - 1) / n))
	}
}
