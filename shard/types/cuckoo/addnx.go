package cuckoo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/filter"
)

var addnxSpec = command.Spec{
	Name:       "cf.addnx",
	Number:     790,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Records an item in a cuckoo filter, unless it seems to be there already",
	Complexity: "O(T+I) for T tables and I iterations",
	Arity:      3,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatCuckoo,
	Keys:       filter.WriteKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg, filter.ItemArg},
}

func addnx(c *engine.Ctx) { addOne(c, &options{CuckooConfig: c.Cfg.Cuckoo, unique: true}) }
