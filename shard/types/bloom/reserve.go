package bloom

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

var reserveSpec = command.Spec{
	Name:       "bf.reserve",
	Number:     787,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Sets up an empty Bloom filter for a given error rate and capacity",
	Complexity: "O(N), where N is the size of the filter",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatFast | command.CatBloom,
	Keys:       filter.WriteKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		filter.KeyArg,
		{Name: "error_rate", Type: command.ArgDouble},
		{Name: "capacity", Type: command.ArgInteger},
		filter.OptionArg("EXPANSION", command.ArgInteger),
		filter.OptionArg("NONSCALING", command.ArgPureToken),
	},
}

func reserve(c *engine.Ctx) {
	o := defaultOptions(c)
	if err := o.parseReserve(c); err != "" {
		c.Out.Error(err)
		return
	}
	if !filter.RequireMissing(c, Kind) {
		return
	}
	if _, ok := o.create(c, 0); ok {
		bytevalue.Changed(c)
		c.Out.OK()
	}
}

func (o *options) parseReserve(c *engine.Ctx) reply.Error {
	const maxArgs = 7
	var isFloat, isInt bool
	o.ErrorRate, isFloat = num.ParseFloat(c.Args[2])
	o.Capacity, isInt = num.ParseInt(c.Args[3])
	switch {
	case len(c.Args) > maxArgs:
		return reply.WrongArity(c.Name)
	case !isFloat:
		return "ERR bad error rate"
	case !o.validErrorRate():
		return "ERR error rate must be in the range (0.000000, 1.000000)"
	case !isInt:
		return "ERR bad capacity"
	case !o.validCapacity():
		return "ERR capacity must be in the range [1, 1073741824]"
	}
	if _, found := filter.Option(c, "NONSCALING"); found {
		o.nonScaling = true
	}
	if rest, found := filter.Option(c, "EXPANSION"); found {
		return o.parseExpansion(rest)
	}
	return ""
}

func (o *options) parseExpansion(args [][]byte) reply.Error {
	if len(args) == 0 {
		return "ERR no expansion"
	}
	var ok bool
	o.Expansion, ok = num.ParseInt(args[0])
	switch {
	case !ok:
		return "ERR bad expansion"
	case o.nonScaling && o.Expansion != 0:
		return "Nonscaling filters cannot expand"
	case !o.validExpansion():
		return "ERR expansion must be in the range [0, 32768]"
	}
	return ""
}
