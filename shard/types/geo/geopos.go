package geo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var geoposSpec = command.Spec{
	Name:       "geopos",
	Number:     370,
	Group:      command.GroupGeo,
	Since:      "3.2.0",
	Summary:    "Returns the longitudes and latitudes of members",
	Complexity: "O(N), where N is the number of members given",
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

func geopos(c *engine.Ctx) {
	z, _, ok := find(c)
	if !ok {
		return
	}
	c.Out.Array(len(c.Args) - 2)
	for _, member := range c.Args[2:] {
		if p, ok := pointOf(&z, member); ok {
			writePoint(c, p)
		} else {
			c.Out.NullArray()
		}
	}
}
