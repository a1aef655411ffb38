package topk

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/heavykeeper"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var infoSpec = command.Spec{
	Name:       "topk.info",
	Number:     822,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.0.0",
	Summary:    "Returns the parameters of a top-k list",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatFast | command.CatTopK,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg},
}

func info(c *engine.Ctx) {
	v, ok := sketch.Open(c, Kind, errNoKey)
	if !ok {
		return
	}
	s := heavykeeper.Open(v.Bytes())
	c.Out.Map(4)
	sketch.WriteField(c, "k", int64(s.K))
	sketch.WriteField(c, "width", int64(s.Width))
	sketch.WriteField(c, "depth", int64(s.Depth))
	c.Out.Simple("decay")
	c.Out.Double(s.Decay)
}
