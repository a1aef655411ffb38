package topk

import (
	"fmt"
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/heavykeeper"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var reserveSpec = command.Spec{
	Name:       "topk.reserve",
	Number:     816,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.0.0",
	Summary:    "Creates an empty top-k list",
	Complexity: "O(N+K) for N buckets and a list of K",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatFast | command.CatTopK,
	Keys:       sketch.CreateKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		sketch.KeyArg,
		{Name: "topk", Type: command.ArgInteger},
		{Name: "params", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
			{Name: "width", Type: command.ArgInteger},
			{Name: "depth", Type: command.ArgInteger},
			{Name: "decay", Type: command.ArgDouble},
		}},
	},
}

const (
	errExists   reply.Error = "TopK: key already exists"
	errK        reply.Error = "TopK: invalid k"
	errWidth    reply.Error = "TopK: invalid width"
	errDepth    reply.Error = "TopK: invalid depth"
	errDecay    reply.Error = "TopK: invalid decay value. must be '<= 1' & '> 0'"
	errTooLarge reply.Error = "ERR Insufficient memory to create topk data structure"
)

var errKLimit = reply.Error(fmt.Sprintf("%s: k must be at most %d", errTooLarge, heavykeeper.MaxK)) + reply.Undone

// defaults holds the parameters that RedisBloom uses if only k is given.
var defaults = heavykeeper.Params{Width: 8, Depth: 7, Decay: 0.9}

func reserve(c *engine.Ctx) {
	if len(c.Args) != 3 && len(c.Args) != 6 {
		c.Out.Error(reply.WrongArity(c.Name))
		return
	}
	p, decayOK := defaults, true
	p.K = parseDimension(c.Args[2])
	if len(c.Args) > 3 {
		p.Width, p.Depth = parseDimension(c.Args[3]), parseDimension(c.Args[4])
		p.Decay, decayOK = num.ParseFloat(c.Args[5])
	}
	switch size, ok := p.Size(); {
	case c.Find() != 0:
		c.Out.Error(errExists)
	case p.K == 0:
		c.Out.Error(errK)
	case p.Width == 0:
		c.Out.Error(errWidth)
	case p.Depth == 0:
		c.Out.Error(errDepth)
	case !decayOK || p.Decay <= 0 || p.Decay > 1:
		c.Out.Error(errDecay)
	case p.K > heavykeeper.MaxK:
		c.Out.Error(errKLimit)
	case !ok:
		c.Out.Error(sketch.SizeError(errTooLarge, float64(p.Width)*float64(p.Depth)))
	default:
		sketch.Create(c, Kind, p.Header(), size, errTooLarge)
	}
}

// parseDimension returns 0 unless arg is a positive integer of 32 bits.
func parseDimension(arg []byte) uint32 {
	if n, ok := num.ParseInt(arg); ok && 0 < n && n <= math.MaxUint32 {
		return uint32(n)
	}
	return 0
}
