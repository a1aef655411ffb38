package cuckoo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/filter"
)

var infoSpec = command.Spec{
	Name:       "cf.info",
	Number:     796,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Reports the parameters and the usage of a cuckoo filter",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	ACL:        command.CatRead | command.CatFast | command.CatCuckoo,
	Keys:       filter.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg},
}

// The reported size counts the headers as RedisBloom does, so that equal filters have equal replies.
const (
	reportedChainBytes = 40
	reportedTableBytes = 16
)

func info(c *engine.Ctx) {
	v, ok := filter.Require(c, Kind)
	if !ok {
		return
	}
	ch := chain(v.Bytes())
	fields := [...]struct {
		label string
		value int
	}{
		{"Size", reportedChainBytes + reportedTableBytes*ch.tableCount() + len(ch) - headerBytes},
		{"Number of buckets", int(ch.buckets())},
		{"Number of filters", ch.tableCount()},
		{"Number of items inserted", int(ch.items())},
		{"Number of items deleted", int(ch.deletions())},
		{"Bucket size", ch.bucketSize()},
		{"Expansion rate", ch.expansion()},
		{"Max iterations", ch.iterations()},
	}
	c.Out.Map(len(fields))
	for _, f := range fields {
		c.Out.Simple(f.label)
		c.Out.Int(int64(f.value))
	}
}
