package bloom

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

var cardSpec = command.Spec{
	Name:       "bf.card",
	Number:     779,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.4",
	Summary:    "Counts the items that a Bloom filter has accepted as new",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	ACL:        command.CatRead | command.CatFast | command.CatBloom,
	Keys:       filter.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg},
}

func card(c *engine.Ctx) {
	switch v, ok := bytevalue.Open(c, Kind); {
	case v.Exists():
		c.Out.Int(int64(chain(v.Bytes()).count()))
	case ok:
		c.Out.Int(0)
	}
}
