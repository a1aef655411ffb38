package index

import (
	"cmp"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/troupedb/troupe/shard/data/vector"
	"github.com/troupedb/troupe/shard/search/nearest"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/schema"
)

// vectorClause is a vector of a query that is bound to its field. As a clause, it implements VECTOR_RANGE.
type vectorClause struct {
	*query.Vector
	field    *nearest.Field
	defaults *schema.VectorOptions
	radius   float64       // +Inf for KNN
	encoded  vector.Vector // nil until it is needed, which for statistics is never
}

// vectorClause returns the same clause whenever it is called with the same vector.
func (s *search) vectorClause(v *query.Vector) *vectorClause {
	for _, c := range s.vectorClauses {
		if c.Vector == v {
			return c
		}
	}
	i := slices.IndexFunc(s.vectors, func(f vectorField) bool { return f.position == v.Field })
	c := &vectorClause{Vector: v, field: s.vectors[i].Field, defaults: &s.def.Fields[v.Field].Vector}
	// Without the rounding, a distance from an earlier reply could be too small a radius for its own document.
	c.radius = c.defaults.Element.Round(v.Radius)
	if v == s.request.Query.KNN {
		c.radius = math.Inf(1)
	}
	s.vectorClauses = append(s.vectorClauses, c)
	return c
}

// componentsPerUnit is the number of components that are encoded in a unit of work.
const componentsPerUnit = 8

func (c *vectorClause) encode(s *search) vector.Vector {
	if c.encoded == nil {
		s.reserve(c.defaults.Size())
		s.spend(c.defaults.Dim / componentsPerUnit)
		c.encoded = c.defaults.Append(make([]byte, 0, c.defaults.Size()), c.Blob)
	}
	return c.encoded
}

// distance returns the distance of an entry, which is absent unless the entry has a vector within the radius.
func (c *vectorClause) distance(s *search, e *entry) Value {
	encoded := c.encode(s)
	if s.err != nil || c.field.Vectors(e.id) == nil || e.hasExpired(c.Field, s.view.Now) {
		return Value{}
	}
	d := Value{Kind: Number}
	d.Number, s.err = c.field.Distance(e.id, encoded, s.budget)
	if d.Number > c.radius {
		return Value{}
	}
	return d
}

// shortlist returns the entries of within whose distances are worth computing.
func (c *vectorClause) shortlist(s *search, within *roaring.Bitmap) (set *roaring.Bitmap) {
	search := nearest.Search{Field: c.field, Vector: c.encode(s), Candidates: within, Budget: s.budget}
	s.spend(bitmapWork(within))
	switch {
	case s.err != nil:
	case c.Policy == query.BruteForce:
		set = search.All()
	case c.Vector == s.request.Query.KNN:
		set, s.err = search.Nearest(max(c.K, cmp.Or(c.EF, c.defaults.EFRuntime)))
	default:
		set, s.err = search.Within(c.radius * (1 + cmp.Or(c.Epsilon, c.defaults.Epsilon)))
	}
	if s.err != nil {
		return roaring.New()
	}
	return set
}

// estimate makes a range run after the other clauses of an intersection, because it costs the most.
func (*vectorClause) estimate() int { return everyEntry }

func (c *vectorClause) candidates(s *search, within *roaring.Bitmap) (*roaring.Bitmap, bool) {
	return c.shortlist(s, within), false
}

func (c *vectorClause) evaluate(s *search, e *entry, _ bool) outcome {
	s.spend(1)
	return outcome{matches: c.distance(s, e).Kind != Absent}
}

// applyKNN reduces the results of candidates to the K nearest matches, if the query asks for that.
func (s *search) applyKNN(set *roaring.Bitmap, exact bool) (*roaring.Bitmap, bool) {
	switch knn := s.request.Query.KNN; {
	case knn == nil:
		return set, exact
	case knn.K == 0:
		return roaring.New(), true
	case !exact:
		set = s.filter(set, func(e *entry) bool { return s.root.evaluate(s, e, false).matches })
	}
	c := s.vectorClause(s.request.Query.KNN)
	shortlist := c.shortlist(s, set)
	r := s.newRanking(count(shortlist), c.K, false)
	shortlist.Iterate(func(id ID) bool {
		e := s.entries.at(id)
		r.offer(ranked{entry: e, value: c.distance(s, e)})
		return s.err == nil
	})
	r.trim()
	set = roaring.New()
	for i := 0; i < len(r.best) && s.err == nil; i++ {
		set.Add(r.best[i].entry.id)
		s.spend(1)
	}
	return set, true
}

// hasExpiredVector reports whether an entry has lost the field that KNN searches.
func (s *search) hasExpiredVector(e *entry) bool {
	knn := s.request.Query.KNN
	return knn != nil && e.hasExpired(knn.Field, s.view.Now)
}

// distances returns the value of Hit.Distances.
func (s *search) distances(e *entry) (distances []float64) {
	for _, v := range s.request.Query.Yields {
		d := s.vectorClause(v).distance(s, e)
		if d.Kind == Absent {
			d.Number = math.NaN()
		}
		distances = appendWithin(s, distances, d.Number)
	}
	return distances
}
