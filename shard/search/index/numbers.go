package index

import (
	"math"
	"slices"
	"sort"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tidwall/btree"

	"github.com/troupedb/troupe/shard/data/geohash"
	"github.com/troupedb/troupe/shard/search/query"
)

// numberTree finds the entries that have a number in an interval.
type numberTree struct{ *btree.BTreeG[numberItem] }

type numberItem struct {
	value float64
	id    ID
}

func newNumberTree() numberTree {
	less := func(a, b numberItem) bool { return a.value < b.value || a.value == b.value && a.id < b.id }
	return numberTree{btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
}

// interval includes both of its ends.
type interval struct{ min, max float64 }

func (i interval) contains(value float64) bool { return i.min <= value && value <= i.max }

const (
	// rankSteps is the precision with which the size of an interval is estimated, as a fraction of its tree.
	rankSteps = 1024
	// estimateWork is the work of one such estimate.
	estimateWork = 100
)

// estimate returns about the number of items in an interval.
func (t numberTree) estimate(i interval) int {
	step := 1 + t.Len()/rankSteps
	sample := func(n int) float64 {
		item, _ := t.GetAt(n * step)
		return item.value
	}
	first := sort.Search(t.Len()/step, func(n int) bool { return sample(n) >= i.min })
	last := sort.Search(t.Len()/step, func(n int) bool { return sample(n) > i.max })
	return (max(last-first, 0) + 1) * step
}

// scanChunk is the number of items that a query reads from a tree without a chance to pause.
const scanChunk = 128

// collect adds the entries of within that have a number in the interval to the set.
func (t numberTree) collect(s *search, i interval, set, within *roaring.Bitmap) {
	for next, read := (numberItem{value: i.min}), scanChunk; read == scanChunk && s.err == nil; {
		read = 0
		t.Ascend(next, func(item numberItem) bool {
			if item.value > i.max {
				return false
			}
			if within.Contains(item.id) {
				set.Add(item.id)
			}
			next = numberItem{item.value, item.id + 1}
			read++
			return read < scanChunk
		})
		s.spend(lookupWork + read)
	}
}

// numberClause matches the entries that have a number in an interval, or a point in a circle.
type numberClause struct {
	field     int
	intervals []interval
	circle    *geohash.Ruler // nil for a NUMERIC field
	items     int
}

func (s *search) compileNumbers(n *query.Node) clause {
	c := &numberClause{field: n.Field, intervals: []interval{{n.Min, n.Max}}}
	if n.Kind == query.Circle {
		c.setCircle(geohash.Shape{Center: n.Center, Radius: n.Meters})
	}
	s.readsNumbers = true
	if n == s.request.Query.Root && s.numbers[c.field].Len() <= count(s.view.Entries) {
		return c // No choice depends on the estimate.
	}
	for _, i := range c.intervals {
		c.items += s.numbers[c.field].estimate(i)
		s.spend(estimateWork)
	}
	return c
}

func (c *numberClause) setCircle(shape geohash.Shape) {
	c.circle, c.intervals = new(shape.Ruler()), nil
	if !shape.Center.Valid() { // The center is nearer to a pole than geohashes reach.
		c.intervals = []interval{{0, math.Inf(1)}}
		return
	}
	shape.Ranges(func(low, high float64) bool {
		c.intervals = append(c.intervals, interval{low, high})
		return true
	})
}

func (c *numberClause) estimate() int { return c.items }

func (c *numberClause) candidates(s *search, within *roaring.Bitmap) (*roaring.Bitmap, bool) {
	if count(within) < c.items {
		return within, false
	}
	set := roaring.New()
	for _, i := range c.intervals {
		s.numbers[c.field].collect(s, i, set, within)
	}
	return set, c.circle == nil
}

func (c *numberClause) evaluate(s *search, e *entry, _ bool) outcome {
	numbers := e.numbersOf(c.field)
	s.spend(1 + len(numbers))
	if e.hasExpired(c.field, s.view.Now) || !slices.ContainsFunc(numbers, c.contains) {
		return outcome{}
	}
	return outcome{matches: true, score: s.scoring.filter(e)}
}

func (c *numberClause) contains(n number) bool {
	if c.circle == nil {
		return c.intervals[0].contains(n.value)
	}
	_, inside := c.circle.Distance(geohash.Decode(n.value))
	return inside
}
