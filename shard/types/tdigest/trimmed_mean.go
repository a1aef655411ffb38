package tdigest

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var trimmedMeanSpec = command.Spec{
	Name:       "tdigest.trimmed_mean",
	Number:     834,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.0",
	Summary:    "Estimates the mean of a t-digest's observations between two quantiles",
	Complexity: "O(C log C), where C is the compression",
	Arity:      4,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatTDigest,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		sketch.KeyArg,
		{Name: "low_cut_quantile", Type: command.ArgDouble},
		{Name: "high_cut_quantile", Type: command.ArgDouble},
	},
}

const (
	errLowCut   reply.Error = "ERR T-Digest: error parsing low_cut_percentile"
	errHighCut  reply.Error = "ERR T-Digest: error parsing high_cut_percentile"
	errCutRange reply.Error = "ERR T-Digest: low_cut_percentile and high_cut_percentile should be in [0,1]"
	errCutOrder reply.Error = "ERR T-Digest: low_cut_percentile should be lower than high_cut_percentile"
)

func trimmedMean(c *engine.Ctx) {
	v, ok := sketch.Open(c, Kind, ErrNoKey)
	if !ok {
		return
	}
	low, lowOK := num.ParseFloat(c.Args[2])
	high, highOK := num.ParseFloat(c.Args[3])
	switch {
	case !lowOK:
		c.Out.Error(errLowCut)
	case !highOK:
		c.Out.Error(errHighCut)
	case min(low, high) < 0 || max(low, high) > 1:
		c.Out.Error(errCutRange)
	case low >= high:
		c.Out.Error(errCutOrder)
	default:
		if d := distribution(c, v.Bytes()); d != nil {
			c.Out.Double(d.TrimmedMean(low, high))
		}
	}
}
