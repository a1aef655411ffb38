package geo

import (
	"github.com/troupedb/troupe/shard/data/geohash"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/zset"
)

const (
	errRadius      reply.Error = "ERR need numeric radius"
	errWidth       reply.Error = "ERR need numeric width"
	errHeight      reply.Error = "ERR need numeric height"
	errNegative    reply.Error = "ERR radius cannot be negative"
	errNegativeBox reply.Error = "ERR height or width cannot be negative"
	errMember      reply.Error = "ERR could not decode requested zset member"
	errCount       reply.Error = "ERR COUNT must be > 0"
	errAny         reply.Error = "ERR the ANY argument requires COUNT argument"
	errStoreWith   reply.Error = "ERR STORE option in GEORADIUS is not compatible with WITHDIST, WITHHASH and " +
		"WITHCOORD options"
	errSearchWith     reply.Error = "ERR GEOSEARCHSTORE is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
	errVertexCount    reply.Error = "ERR invalid number of vertices"
	errFewVertices    reply.Error = "ERR GEOSEARCH BYPOLYGON must have at least 3 vertices"
	errManyVertices   reply.Error = "ERR GEOSEARCH BYPOLYGON may have at most 10000 vertices" + reply.Undone
	errCenterRequired             = "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for "
	errShapeRequired              = "ERR exactly one of BYRADIUS and BYBOX can be specified for "
)

// order is the sort order of search results.
type order int

const (
	unsorted order = iota
	nearest
	farthest
)

// options holds the parameters of a search. The caller sets the first four fields, which identify the command. The
// FROMMEMBER option also sets byMember, and STORE or STOREDIST sets store.
type options struct {
	isSearch bool // GEOSEARCH or GEOSEARCHSTORE, as opposed to the GEORADIUS family
	byMember bool // GEORADIUSBYMEMBER
	readOnly bool // GEORADIUS_RO or GEORADIUSBYMEMBER_RO, which do not accept STORE
	store    bool // the results are stored

	shape                         geohash.Shape
	meters                        float64 // length of the distance unit
	hasCenter, hasShape           bool
	withDist, withHash, withCoord bool
	any, storeDist                bool
	count                         int64 // 0 means all
	order                         order
}

// parse parses the arguments. On failure it writes the error reply. If the key does not exist, z is empty and a center
// member is not looked up.
func (o *options) parse(c *engine.Ctx, z *zset.ZSet, exists bool) bool {
	i := 2
	if !o.isSearch {
		ok := false
		if i, ok = o.parseCircle(c, z, exists); !ok {
			return false
		}
	}
	for i < len(c.Args) {
		n, ok := o.parseOption(c, z, exists, i)
		if !ok {
			return false
		}
		i += n
	}
	if errReply := o.check(c); errReply != "" {
		c.Out.Error(errReply)
		return false
	}
	if o.count != 0 && o.order == unsorted && !o.any {
		o.order = nearest
	}
	return true
}

// parseCircle parses the center and radius of GEORADIUS or GEORADIUSBYMEMBER, and returns the index of the first
// option. If the key does not exist, the radius of GEORADIUSBYMEMBER is not validated.
func (o *options) parseCircle(c *engine.Ctx, z *zset.ZSet, exists bool) (next int, ok bool) {
	if !o.byMember {
		if o.shape.Center, ok = parsePoint(c, 2); !ok {
			return 0, false
		}
		return 6, o.parseRadius(c, 4)
	}
	if !exists {
		return 5, true
	}
	return 5, o.parseMember(c, z, 2) && o.parseRadius(c, 3)
}

func (o *options) parseMember(c *engine.Ctx, z *zset.ZSet, i int) (ok bool) {
	if o.shape.Center, ok = pointOf(z, c.Args[i]); !ok {
		c.Out.Error(errMember)
	}
	return ok
}

func (o *options) parseRadius(c *engine.Ctx, i int) (ok bool) {
	r, ok := parseLength(c, i, errRadius)
	if !ok {
		return false
	}
	if r < 0 {
		c.Out.Error(errNegative)
		return false
	}
	o.meters, ok = parseUnit(c, i+1)
	o.shape.Radius = r * o.meters
	return ok
}

func (o *options) parseBox(c *engine.Ctx, i int) bool {
	w, ok := parseLength(c, i, errWidth)
	if !ok {
		return false
	}
	h, ok := parseLength(c, i+1, errHeight)
	if !ok {
		return false
	}
	if w < 0 || h < 0 {
		c.Out.Error(errNegativeBox)
		return false
	}
	o.meters, ok = parseUnit(c, i+2)
	o.shape.Box, o.shape.Width, o.shape.Height = true, w*o.meters, h*o.meters
	return ok
}

// maxVertices limits the size of a polygon, because every candidate is tested against every edge.
const maxVertices = 10_000

// parsePolygon parses the BYPOLYGON option at argument i and returns the number of arguments that it consumed.
func (o *options) parsePolygon(c *engine.Ctx, i int) (consumed int, ok bool) {
	n, ok := num.ParseInt(c.Args[i+1])
	switch {
	case !ok || n != int64(int32(n)):
		c.Out.Error(errVertexCount)
		return 0, false
	case n < 3 || 2*n > int64(len(c.Args)-i-2):
		c.Out.Error(errFewVertices)
		return 0, false
	case n > maxVertices:
		c.Out.Error(errManyVertices)
		return 0, false
	}
	polygon := make(geohash.Polygon, n)
	for v := range polygon {
		if polygon[v], ok = parsePoint(c, i+2+2*v); !ok {
			return 0, false
		}
	}
	o.shape.Polygon, o.shape.Center, o.meters = polygon, polygon.Center(), 1
	return 2 + 2*len(polygon), true
}

func parseLength(c *engine.Ctx, i int, errReply reply.Error) (float64, bool) {
	f, ok := num.ParseFloat(c.Args[i])
	if !ok {
		c.Out.Error(errReply)
	}
	return f, ok
}

// parseOption parses the option at argument i and returns the number of arguments that it consumed.
func (o *options) parseOption(c *engine.Ctx, z *zset.ZSet, exists bool, i int) (consumed int, ok bool) {
	remaining := len(c.Args) - 1 - i
	switch {
	case c.ArgIs(i, "WITHDIST"):
		o.withDist = true
	case c.ArgIs(i, "WITHHASH"):
		o.withHash = true
	case c.ArgIs(i, "WITHCOORD"):
		o.withCoord = true
	case c.ArgIs(i, "ANY"):
		o.any = true
	case c.ArgIs(i, "ASC"):
		o.order = nearest
	case c.ArgIs(i, "DESC"):
		o.order = farthest
	case c.ArgIs(i, "COUNT") && remaining >= 1:
		if o.count, ok = c.Int(i + 1); ok && o.count <= 0 {
			c.Out.Error(errCount)
			ok = false
		}
		return 2, ok
	case !o.isSearch && !o.readOnly && remaining >= 1 && (c.ArgIs(i, "STORE") || c.ArgIs(i, "STOREDIST")):
		o.store, o.storeDist = true, c.ArgIs(i, "STOREDIST")
		return 2, true
	case o.isSearch && o.store && c.ArgIs(i, "STOREDIST"):
		o.storeDist = true
	case o.isSearch:
		return o.parseArea(c, z, exists, i, remaining)
	default:
		c.Out.Error(reply.ErrSyntax)
		return 0, false
	}
	return 1, true
}

// parseArea parses an option that sets the center or shape of a GEOSEARCH. An option may be repeated, but FROMMEMBER
// cannot be combined with FROMLONLAT, nor BYRADIUS with BYBOX, nor Valkey's BYPOLYGON with any of them.
func (o *options) parseArea(c *engine.Ctx, z *zset.ZSet, exists bool, i, remaining int) (consumed int, ok bool) {
	byMember, box := o.byMember, o.shape.Box
	polygon := o.shape.Polygon != nil
	switch {
	case c.ArgIs(i, "BYPOLYGON") && remaining >= 2 && (polygon || !o.hasCenter && !o.hasShape):
		o.hasCenter, o.hasShape = true, true
		return o.parsePolygon(c, i)
	case polygon:
	case c.ArgIs(i, "FROMMEMBER") && remaining >= 1 && (!o.hasCenter || byMember):
		o.hasCenter, o.byMember = true, true
		return 2, !exists || o.parseMember(c, z, i+1)
	case c.ArgIs(i, "FROMLONLAT") && remaining >= 2 && !byMember:
		o.hasCenter = true
		o.shape.Center, ok = parsePoint(c, i+1)
		return 3, ok
	case c.ArgIs(i, "BYRADIUS") && remaining >= 2 && !box:
		o.hasShape = true
		return 3, o.parseRadius(c, i+1)
	case c.ArgIs(i, "BYBOX") && remaining >= 3 && (!o.hasShape || box):
		o.hasShape = true
		return 4, o.parseBox(c, i+1)
	}
	c.Out.Error(reply.ErrSyntax)
	return 0, false
}

// check returns the error for missing or incompatible options, if any.
func (o *options) check(c *engine.Ctx) reply.Error {
	switch hasWithOption := o.withDist || o.withHash || o.withCoord; {
	case hasWithOption && o.store && o.isSearch:
		return errSearchWith
	case hasWithOption && o.store:
		return errStoreWith
	case o.isSearch && !o.hasCenter:
		return errCenterRequired + reply.Error(reply.Text(c.Args[0]))
	case o.isSearch && !o.hasShape:
		return errShapeRequired + reply.Error(reply.Text(c.Args[0]))
	case o.any && o.count == 0:
		return errAny
	}
	return ""
}
