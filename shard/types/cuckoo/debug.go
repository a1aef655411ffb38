package cuckoo

import (
	"fmt"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/filter"
)

var debugSpec = command.Spec{
	Name:       "cf.debug",
	Number:     793,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Describes a cuckoo filter in one line",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	ACL:        command.CatRead | command.CatCuckoo,
	Keys:       filter.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg},
}

func debug(c *engine.Ctx) {
	v, ok := filter.Require(c, Kind)
	if !ok {
		return
	}
	ch := chain(v.Bytes())
	c.Out.BulkString(fmt.Sprintf("bktsize:%d buckets:%d items:%d deletes:%d filters:%d max_iterations:%d expansion:%d",
		ch.bucketSize(), ch.buckets(), ch.items(), ch.deletions(), ch.tableCount(), ch.iterations(), ch.expansion()))
}
