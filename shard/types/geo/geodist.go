package geo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/geohash"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var geodistSpec = command.Spec{
	Name:       "geodist",
	Number:     368,
	Group:      command.GroupGeo,
	Since:      "3.2.0",
	Summary:    "Returns the distance between two members",
	Complexity: "O(log(N)), where N is the size of the sorted set",
	Arity:      -4,
	Flags:      command.ReadOnly,
	ACL:        command.CatGeo,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "member1", Type: command.ArgString},
		{Name: "member2", Type: command.ArgString},
		{Name: "unit", Type: command.ArgOneOf, Optional: true, Args: UnitArgs},
	},
}

func geodist(c *engine.Ctx) {
	meters := 1.0
	if len(c.Args) > 5 {
		c.Out.Error(reply.ErrSyntax)
		return
	}
	if len(c.Args) == 5 {
		var ok bool
		if meters, ok = parseUnit(c, 4); !ok {
			return
		}
	}
	z, _, ok := find(c)
	if !ok {
		return
	}
	a, okA := pointOf(&z, c.Args[2])
	b, okB := pointOf(&z, c.Args[3])
	if !okA || !okB {
		c.Out.Null()
		return
	}
	writeDistance(c, geohash.Distance(a, b)/meters)
}
