package cuckoo

import (
	"cmp"
	"fmt"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

var reserveSpec = command.Spec{
	Name:       "cf.reserve",
	Number:     801,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Sets up an empty cuckoo filter for a given capacity",
	Complexity: "O(N), where N is the size of the filter",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatFast | command.CatCuckoo,
	Keys:       filter.WriteKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		filter.KeyArg,
		{Name: "capacity", Type: command.ArgInteger},
		filter.OptionArg("BUCKETSIZE", command.ArgInteger),
		filter.OptionArg("MAXITERATIONS", command.ArgInteger),
		filter.OptionArg("EXPANSION", command.ArgInteger),
	},
}

func reserve(c *engine.Ctx) {
	cfg := c.Cfg.Cuckoo
	if err := parseReserve(c, &cfg); err != "" {
		c.Out.Error(err)
		return
	}
	if !filter.RequireMissing(c, Kind) {
		return
	}
	if _, ok := create(c, &cfg); ok {
		bytevalue.Changed(c)
		c.Out.OK()
	}
}

func parseReserve(c *engine.Ctx, cfg *engine.CuckooConfig) reply.Error {
	if len(c.Args)%2 == 0 {
		return reply.WrongArity(c.Name)
	}
	var ok bool
	if cfg.Capacity, ok = num.ParseInt(c.Args[2]); !ok {
		return filter.ErrBadCapacity
	}
	err := cmp.Or(
		parseOption(c, "MAXITERATIONS", &cfg.Iterations, 1, filter.MaxIterations),
		parseOption(c, "BUCKETSIZE", &cfg.BucketSize, 1, filter.MaxBucketSize),
		parseOption(c, "EXPANSION", &cfg.Expansion, 0, filter.MaxExpansion),
	)
	if err == "" && (cfg.Capacity < 2*cfg.BucketSize || cfg.Capacity > filter.MaxCapacity) {
		return "Capacity must be in the range [2 * BUCKETSIZE, 1073741824]"
	}
	return err
}

// parseOption stores the value of an option in n, if the command has that option.
func parseOption(c *engine.Ctx, keyword string, n *int64, least, most int64) reply.Error {
	rest, found := filter.Option(c, keyword)
	if !found {
		return ""
	}
	ok := false
	if len(rest) > 0 {
		*n, ok = num.ParseInt(rest[0])
	}
	switch {
	case !ok:
		return reply.Error("Couldn't parse " + keyword)
	case *n < least || *n > most:
		return reply.Error(fmt.Sprintf("%s: value must be in the range [%d, %d]", keyword, least, most))
	}
	return ""
}
