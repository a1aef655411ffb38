package geo

import (
	"math"
	"strconv"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/geohash"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/zset"
)

var geoaddSpec = command.Spec{
	Name:       "geoadd",
	Number:     367,
	Group:      command.GroupGeo,
	Since:      "3.2.0",
	Summary:    "Adds members with coordinates to a geospatial index, or updates their coordinates",
	Complexity: "O(log(N)) per member, where N is the size of the sorted set",
	Arity:      -5,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatGeo,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "condition", Type: command.ArgOneOf, Since: "6.2.0", Optional: true, Args: []command.Arg{
			{Name: "nx", Type: command.ArgPureToken, Token: "NX"},
			{Name: "xx", Type: command.ArgPureToken, Token: "XX"},
		}},
		{Name: "change", Type: command.ArgPureToken, Token: "CH", Since: "6.2.0", Optional: true},
		{Name: "data", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "longitude", Type: command.ArgDouble},
			{Name: "latitude", Type: command.ArgDouble},
			{Name: "member", Type: command.ArgString},
		}},
	},
	History: []command.Change{
		{Since: "6.2.0", Description: "Adds the `CH`, `NX` and `XX` options."},
	},
}

func geoadd(c *engine.Ctx) {
	nx, xx, ch := false, false, false
	i := 2
options:
	for ; i < len(c.Args); i++ {
		switch {
		case c.ArgIs(i, "NX"):
			nx = true
		case c.ArgIs(i, "XX"):
			xx = true
		case c.ArgIs(i, "CH"):
			ch = true
		default:
			break options
		}
	}
	items := c.Args[i:]
	if len(items) == 0 || len(items)%3 != 0 || nx && xx {
		c.Out.Error(reply.ErrSyntax)
		return
	}
	var scoreBuf [8]float64
	scores := scoreBuf[:0]
	for at := i; at < len(c.Args); at += 3 {
		p, ok := parsePoint(c, at)
		if !ok {
			return
		}
		scores = append(scores, geohash.Encode(p))
	}
	var pairBuf [16][]byte
	pairs := pairBuf[:0]
	for at := 0; at < len(items); at += 3 {
		pairs = append(pairs, nil, items[at+2]) // AddScores reads only the members
	}
	zset.AddScores(c, nx, xx, ch, scores, pairs)
}

// parsePoint parses arguments i and i+1 as a longitude and a latitude. On failure it writes the error reply.
func parsePoint(c *engine.Ctx, i int) (p geohash.Point, ok bool) {
	if p.Lon, ok = c.Float(i); !ok {
		return p, false
	}
	if p.Lat, ok = c.Float(i + 1); !ok {
		return p, false
	}
	if !p.Valid() {
		c.Out.Error(reply.Error("ERR invalid longitude,latitude pair " + formatCoordinate(p.Lon) + "," +
			formatCoordinate(p.Lat)))
		return p, false
	}
	return p, true
}

// formatCoordinate formats f like C's %f.
func formatCoordinate(f float64) string {
	switch {
	case math.IsInf(f, 1):
		return "inf"
	case math.IsInf(f, -1):
		return "-inf"
	}
	return strconv.FormatFloat(f, 'f', 6, 64)
}
