package cuckoo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/filter"
)

var insertnxSpec = command.Spec{
	Name:       "cf.insertnx",
	Number:     798,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Records those items in a cuckoo filter that do not seem to be there already",
	Complexity: "O(N*(T+I)) for N items, T tables and I iterations",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatCuckoo,
	Keys:       filter.WriteKey,
	Route:      command.RouteSingle,
	Args:       insertArgs,
}

func insertnx(c *engine.Ctx) { addAll(c, &options{CuckooConfig: c.Cfg.Cuckoo, unique: true}) }
