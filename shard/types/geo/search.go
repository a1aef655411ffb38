package geo

import (
	"cmp"
	"math"
	"slices"
	"unsafe"

	"github.com/troupedb/troupe/shard/data/geohash"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/zset"
)

// match is a member found by a search.
type match struct {
	from, to int // range of the member's name in results.names
	score    float64
	distance float64 // in meters
}

// results holds the matches of a search.
type results struct {
	names []byte
	list  []match
}

// reset empties the results, and frees buffers that are too large to keep.
func (r *results) reset() {
	r.names, r.list = r.names[:0], r.list[:0]
	if max(cap(r.names), cap(r.list)*int(unsafe.Sizeof(match{}))) > engine.MaxScratchBytes {
		*r = results{}
	}
}

// search implements GEOSEARCH and the GEORADIUS family.
func search(c *engine.Ctx, o options) {
	z, exists, ok := find(c)
	if !ok || !o.parse(c, &z, exists) {
		return
	}
	if !exists {
		c.Out.Array(0)
		return
	}
	r := engine.Scratch[results](c)
	defer r.reset()
	if !r.collect(c, &z, &o) {
		return
	}
	switch o.order { // COUNT implies an order, except with ANY, which has already limited the results.
	case nearest:
		r.list = SortFirst(r.list, o.count, func(a, b match) int { return cmp.Compare(a.distance, b.distance) })
	case farthest:
		r.list = SortFirst(r.list, o.count, func(a, b match) int { return cmp.Compare(b.distance, a.distance) })
	}
	if o.store {
		r.writeEntries(c, &o)
		return
	}
	r.write(c, &o)
}

// collect finds all members inside the shape. With ANY, it stops after COUNT matches. It returns false if the search is
// too slow to run on an event loop.
func (r *results) collect(c *engine.Ctx, z *zset.ZSet, o *options) (ok bool) {
	visited, cost := 0, o.costPerCandidate()
	ok = true
	enough := func() bool { return o.any && int64(len(r.list)) >= o.count }
	scores := z.ScoreSeeker(make([]zset.ScoreOffset, 0, 128))
	ruler := o.shape.Ruler()
	o.shape.Ranges(func(min, max float64) bool {
		for it := scores.Seek(min); it.Valid() && it.Score() < max; it.Next() {
			if visited++; visited*cost >= minCheckedCost && c.ExceedsBudget(visited*cost) {
				ok = false
				return false
			}
			score := it.Score()
			if d, ok := ruler.Distance(geohash.Decode(score)); ok {
				from := len(r.names)
				r.names = append(r.names, it.Member()...)
				r.list = append(r.list, match{from, len(r.names), score, d})
				if enough() {
					return false
				}
			}
		}
		return true
	})
	return ok
}

const (
	// candidateCost is the cost of testing one member, measured in element reads.
	candidateCost = 16
	// edgesPerRead is the number of a polygon's edges that can be tested in the time of one element read.
	edgesPerRead = 8
	// minCheckedCost is the cost below which a search always completes on the event loop.
	minCheckedCost = 1024 * candidateCost
)

// costPerCandidate returns the cost of testing one member against the shape, measured in element reads.
func (o *options) costPerCandidate() int { return candidateCost + len(o.shape.Polygon)/edgesPerRead }

func (r *results) write(c *engine.Ctx, o *options) {
	parts := 1
	for _, enabled := range []bool{o.withDist, o.withHash, o.withCoord} {
		if enabled {
			parts++
		}
	}
	c.Out.Array(len(r.list))
	for i := range r.list {
		m := &r.list[i]
		if parts > 1 {
			c.Out.Array(parts)
		}
		c.Out.Bulk(r.names[m.from:m.to])
		if o.withDist {
			writeDistance(c, m.distance/o.meters)
		}
		if o.withHash {
			c.Out.Int(int64(m.score))
		}
		if o.withCoord {
			writePoint(c, geohash.Decode(m.score))
		}
	}
}

// writeEntries writes the members and their scores in the binary form used between steps.
func (r *results) writeEntries(c *engine.Ctx, o *options) {
	c.Out.Array(2 * len(r.list))
	var scratch [zset.ScoreBytes]byte
	for i := range r.list {
		m := &r.list[i]
		score := m.score
		if o.storeDist {
			score = geohash.ExactDistance(o.shape.Center, geohash.Decode(m.score)) / o.meters
		}
		c.Out.Bulk(r.names[m.from:m.to])
		c.Out.Bulk(zset.AppendScore(scratch[:0], score))
	}
}

func writePoint(c *engine.Ctx, p geohash.Point) {
	c.Out.Array(2)
	c.Out.Double(p.Lon)
	c.Out.Double(p.Lat)
}

// writeDistance writes d with four decimal places.
func writeDistance(c *engine.Ctx, d float64) {
	const digits = 4
	n := int64(math.RoundToEven(d * 10000))
	var scratch [32]byte
	text := num.AppendInt(scratch[:0], n)
	for len(text) <= digits {
		text = slices.Insert(text, 0, '0')
	}
	c.Out.Bulk(slices.Insert(text, len(text)-digits, '.'))
}
