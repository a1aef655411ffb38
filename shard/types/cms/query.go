package cms

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/countmin"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var querySpec = command.Spec{
	Name:       "cms.query",
	Number:     813,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.0.0",
	Summary:    "Estimates the counts of items in a count-min sketch",
	Complexity: "O(N*D) for N items and a depth of D",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatCMS,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg, sketch.ItemsArg},
}

func query(c *engine.Ctx) {
	v, ok := sketch.Open(c, Kind, ErrNoKey)
	if !ok {
		return
	}
	s, items, work := countmin.Sketch(v.Bytes()), c.Args[2:], 0
	for _, item := range items {
		work += sketch.HashWork(item, int(s.Depth()))
	}
	if !sketch.MayWork(c, work) {
		return
	}
	c.Out.Array(len(items))
	for _, item := range items {
		c.Out.Int(int64(s.Count(item)))
	}
}
