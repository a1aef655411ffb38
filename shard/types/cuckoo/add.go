package cuckoo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

var addSpec = command.Spec{
	Name:       "cf.add",
	Number:     789,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Records an item in a cuckoo filter, creating the filter if needed",
	Complexity: "O(T+I) for T tables and I iterations",
	Arity:      3,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatCuckoo,
	Keys:       filter.WriteKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg, filter.ItemArg},
}

func add(c *engine.Ctx) { addOne(c, &options{CuckooConfig: c.Cfg.Cuckoo}) }

func addOne(c *engine.Ctx, o *options) {
	e, ok := open(c, o, 1)
	if !ok {
		return
	}
	e.mayAbandon = true
	switch result := e.add(c.Args[2], o.unique); result {
	case full:
		c.Out.Error("Filter is full")
	case present, added:
		bytevalue.Changed(c)
		c.Out.Bool(result == added)
	}
}
