package cms

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/countmin"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var infoSpec = command.Spec{
	Name:       "cms.info",
	Number:     814,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.0.0",
	Summary:    "Describes a count-min sketch",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatFast | command.CatCMS,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg},
}

func info(c *engine.Ctx) {
	v, ok := sketch.Open(c, Kind, ErrNoKey)
	if !ok {
		return
	}
	s := countmin.Sketch(v.Bytes())
	c.Out.Map(3)
	sketch.WriteField(c, "width", int64(s.Width()))
	sketch.WriteField(c, "depth", int64(s.Depth()))
	sketch.WriteField(c, "count", int64(s.Total()))
}
