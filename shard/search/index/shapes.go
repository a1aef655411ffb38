package index

import (
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/shape"
)

// fieldShape is the value of a GEOSHAPE field.
type fieldShape struct {
	shape.Shape
	field int
}

func (f fieldShape) equal(other fieldShape) bool {
	return f.field == other.field && f.Equal(&other.Shape)
}

func (e *extras) shapeBytes() int {
	bytes := sliceBytes(e.shapes)
	for _, s := range e.shapes {
		bytes += s.HeapBytes() + shape.ItemBytes
	}
	return bytes
}

// shapeClause matches the entries whose shape has a relation to that of the query. It adds nothing to their scores.
type shapeClause struct{ *query.Node }

func (s *search) compileShape(n *query.Node) clause {
	s.err = query.ShapeError(n.Shape.Validate(s.budget.Spend))
	s.readsShapes = true
	return &shapeClause{n}
}

// estimate is a guess, which lets only very selective clauses run earlier.
func (c *shapeClause) estimate() int {
	const usualMatches = 64
	if c.Relation == shape.Disjoint {
		return everyEntry
	}
	return usualMatches
}

func (c *shapeClause) candidates(s *search, within *roaring.Bitmap) (*roaring.Bitmap, bool) {
	isNarrowed := within != s.view.Entries && count(within) < c.estimate()
	if isNarrowed || c.Relation == shape.Disjoint || s.err != nil {
		return within, false
	}
	set := roaring.New()
	s.err = s.shapes[c.Field].Search(c.Relation, c.Shape, s.budget.Spend, func(id ID) {
		if within.Contains(id) {
			set.Add(id)
		}
	})
	return set, false
}

func (c *shapeClause) evaluate(s *search, e *entry, _ bool) (o outcome) {
	s.spend(1)
	i, found := slices.BinarySearchFunc(e.shapes, c.Field, func(f fieldShape, field int) int { return f.field - field })
	if found && s.err == nil && !e.hasExpired(c.Field, s.view.Now) {
		o.matches, s.err = c.Relation.Holds(&e.shapes[i].Shape, c.Shape, s.budget.Spend)
	}
	return o
}
