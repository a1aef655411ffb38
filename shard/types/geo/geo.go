package geo

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/geohash"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/zset"
)

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &geoaddSpec, Run: geoadd},
	{Spec: &geodistSpec, Run: geodist},
	{Spec: &geohashSpec, Run: runGeohash},
	{Spec: &geoposSpec, Run: geopos},
	{Spec: &geosearchSpec, Run: func(c *engine.Ctx) { search(c, options{isSearch: true}) }},
	{Spec: &georadiusRoSpec, Run: func(c *engine.Ctx) { search(c, options{readOnly: true}) }},
	{Spec: &georadiusbymemberRoSpec, Run: func(c *engine.Ctx) { search(c, options{readOnly: true, byMember: true}) }},

	{Spec: &chunkSpec, Run: chunk},
	{Spec: &radiusStepSpec, Run: func(c *engine.Ctx) { search(c, options{}) }},
	{Spec: &memberStepSpec, Run: func(c *engine.Ctx) { search(c, options{byMember: true}) }},
	{Spec: &storeStepSpec, Run: func(c *engine.Ctx) { search(c, options{isSearch: true, store: true}) }},
}

// find returns the key's sorted set and whether the key exists. If the key holds another type, it writes the error and
// ok is false.
func find(c *engine.Ctx) (z zset.ZSet, exists, ok bool) {
	r, ok := c.FindKind(keyspace.SortedSet)
	if !ok {
		return z, false, false
	}
	return zset.At(c.KS, &c.Key, r), r != 0, true
}

// pointOf returns the coordinates of a member.
func pointOf(z *zset.ZSet, member []byte) (p geohash.Point, ok bool) {
	found := z.Find(member)
	if !found.Found {
		return p, false
	}
	return geohash.Decode(found.Score), true
}

const errUnit reply.Error = "ERR unsupported unit provided. please use M, KM, FT, MI"

// parseUnit parses argument i as a distance unit and returns its length in meters. On failure it writes the error
// reply.
func parseUnit(c *engine.Ctx, i int) (meters float64, ok bool) {
	switch {
	case c.ArgIs(i, "M"):
		return 1, true
	case c.ArgIs(i, "KM"):
		return 1000, true
	case c.ArgIs(i, "FT"):
		return 0.3048, true
	case c.ArgIs(i, "MI"):
		return 1609.34, true
	}
	c.Out.Error(errUnit)
	return 0, false
}

// UnitArgs documents the distance unit argument.
var UnitArgs = []command.Arg{
	{Name: "m", Type: command.ArgPureToken, Token: "M"},
	{Name: "km", Type: command.ArgPureToken, Token: "KM"},
	{Name: "ft", Type: command.ArgPureToken, Token: "FT"},
	{Name: "mi", Type: command.ArgPureToken, Token: "MI"},
}
