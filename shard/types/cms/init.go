package cms

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/countmin"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var initbydimSpec = command.Spec{
	Name:       "cms.initbydim",
	Number:     810,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.0.0",
	Summary:    "Creates a count-min sketch with a given width and depth",
	Complexity: "O(N), where N is the number of counters",
	Arity:      4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatFast | command.CatCMS,
	Keys:       sketch.CreateKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		sketch.KeyArg,
		{Name: "width", Type: command.ArgInteger},
		{Name: "depth", Type: command.ArgInteger},
	},
}

var initbyprobSpec = command.Spec{
	Name:       "cms.initbyprob",
	Number:     811,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.0.0",
	Summary:    "Creates a count-min sketch with a given accuracy",
	Complexity: "O(N), where N is the number of counters",
	Arity:      4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatFast | command.CatCMS,
	Keys:       sketch.CreateKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		sketch.KeyArg,
		{Name: "error", Type: command.ArgDouble},
		{Name: "probability", Type: command.ArgDouble},
	},
}

const (
	errExists       reply.Error = "CMS: key already exists"
	errWidth        reply.Error = "CMS: invalid width"
	errDepth        reply.Error = "CMS: invalid depth"
	errOverestimate reply.Error = "CMS: invalid overestimation value"
	errProbability  reply.Error = "CMS: invalid prob value"
	errDimensions   reply.Error = "CMS: invalid init arguments"
	errTooLarge     reply.Error = "CMS: Insufficient memory to create the key"
)

func initbydim(c *engine.Ctx) {
	width, widthOK := num.ParseInt(c.Args[2])
	depth, depthOK := num.ParseInt(c.Args[3])
	switch {
	case c.Find() != 0:
		c.Out.Error(errExists)
	case !widthOK || width < 1:
		c.Out.Error(errWidth)
	case !depthOK || depth < 1:
		c.Out.Error(errDepth)
	default:
		create(c, float64(width), float64(depth))
	}
}

// initbyprob creates a sketch in which an estimate is too high by more than a given fraction of the total with at most
// a given probability.
func initbyprob(c *engine.Ctx) {
	overestimate, overestimateOK := num.ParseFloat(c.Args[2])
	probability, probabilityOK := num.ParseFloat(c.Args[3])
	switch {
	case c.Find() != 0:
		c.Out.Error(errExists)
	case !overestimateOK || overestimate <= 0 || overestimate >= 1:
		c.Out.Error(errOverestimate)
	case !probabilityOK || probability <= 0 || probability >= 1:
		c.Out.Error(errProbability)
	default:
		create(c, math.Ceil(2/overestimate), math.Ceil(float64(log10(probability)/log10(0.5))))
	}
}

// log10 has single precision, so that a probability near a power of two yields the same depth as in RedisBloom.
func log10(x float64) float32 { return float32(math.Log10(float64(float32(x)))) }

// create takes whole numbers, which may be infinite.
func create(c *engine.Ctx, width, depth float64) {
	if depth < 1 || width*depth >= math.MaxInt64 {
		c.Out.Error(errDimensions)
		return
	}
	size, ok := countmin.Size(uint64(width), uint64(depth))
	if !ok {
		c.Out.Error(sketch.SizeError(errTooLarge, width*depth))
		return
	}
	sketch.Create(c, Kind, countmin.Header(uint64(width), uint64(depth), 0), size, errTooLarge)
}
