package geo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var geohashSpec = command.Spec{
	Name:       "geohash",
	Number:     369,
	Group:      command.GroupGeo,
	Since:      "3.2.0",
	Summary:    "Returns the geohash strings of members",
	Complexity: "O(log(N)) per member, where N is the size of the sorted set",
	Arity:      -2,
	Flags:      command.ReadOnly,
	ACL:        command.CatGeo,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "member", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

func runGeohash(c *engine.Ctx) {
	z, _, ok := find(c)
	if !ok {
		return
	}
	c.Out.Array(len(c.Args) - 2)
	for _, member := range c.Args[2:] {
		if p, ok := pointOf(&z, member); ok {
			c.Out.BulkString(p.String())
		} else {
			c.Out.Null()
		}
	}
}
