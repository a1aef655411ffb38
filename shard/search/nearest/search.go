package nearest

import (
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/troupedb/troupe/shard/data/hnsw"
	"github.com/troupedb/troupe/shard/data/vector"
	"github.com/troupedb/troupe/shard/search/work"
)

const (
	// bytesPerWork is the number of bytes of a vector that are compared in one unit of work.
	bytesPerWork = 256
	// stepWork is the work for which a graph is searched between two reports to the budget.
	stepWork = work.Slice / 4
	// visitBytes is the working memory for each node that a search visits.
	visitBytes = 24
	// A range query looks for firstRangeEF entries, and for rangeGrowth times as many while all are in range.
	firstRangeEF, rangeGrowth = 32, 4
)

// Distance returns the distance between a query and an entry, or +Inf if the entry has no vector.
func (f *Field) Distance(entry uint32, query vector.Vector, budget *work.Budget) (float64, error) {
	least := math.Inf(1)
	for v := range slices.Chunk(f.Vectors(entry), len(query)) {
		least = min(least, f.config.Distance(query, v))
		if err := budget.Spend(1 + len(v)/bytesPerWork); err != nil {
			return 0, err
		}
	}
	return least, nil
}

// Search reduces a set of candidates to a shortlist, which the caller ranks or filters with Field.Distance. A shortlist
// is a new bitmap, and all of its entries have a vector.
type Search struct {
	Field  *Field
	Vector vector.Vector
	// Candidates and its entries must stay as they are while Budget pauses. Everything else may change.
	Candidates *roaring.Bitmap
	Budget     *work.Budget
}

// All returns the shortlist for an exact search.
func (s Search) All() *roaring.Bitmap { return roaring.And(s.Candidates, &s.Field.present) }

// Nearest returns a shortlist that probably has the ef nearest candidates. It is shorter than ef, which must be
// positive, only if it equals All.
func (s Search) Nearest(ef int) (*roaring.Bitmap, error) {
	shortlist, _, err := s.shortlist(ef)
	return shortlist, err
}

// Within returns a shortlist that probably has all candidates within a radius.
func (s Search) Within(radius float64) (*roaring.Bitmap, error) {
	for ef := firstRangeEF; ; ef *= rangeGrowth {
		shortlist, reach, err := s.shortlist(ef)
		if err != nil || reach > radius || math.IsInf(reach, 1) {
			return shortlist, err
		}
	}
}

// shortlist implements Nearest. It also returns the distance up to which it has searched, which is +Inf only for All.
func (s Search) shortlist(ef int) (shortlist *roaring.Bitmap, reach float64, err error) {
	f := s.Field
	if f.graph == nil {
		return s.All(), math.Inf(1), nil
	}
	// The unlinked entries are noted before any pause, during which they could be linked behind the search.
	e := exploration{Search: s, graph: f.graph, found: roaring.And(s.Candidates, &f.unlinked)}
	linked := float64(s.Candidates.AndCardinality(&f.present) - e.found.GetCardinality())
	share := linked / float64(max(f.present.GetCardinality()-f.unlinked.GetCardinality(), 1))
	// A search of the graph visits about M nodes for each one that it finds, of which only a share are candidates.
	if linked*share <= float64(ef)*float64(f.graph.M) {
		return s.All(), math.Inf(1), nil
	}
	reach, err = e.run(ef, int(share*float64(f.graph.live)))
	if math.IsInf(reach, 1) {
		return s.All(), reach, nil
	}
	return e.found, reach, err
}

// exploration is one search of a graph.
type exploration struct {
	Search
	graph *graph
	found *roaring.Bitmap
}

// run adds at least ef candidates to found, and returns the distance up to which it has searched. It gives up and
// returns +Inf if it cannot reach that many, or once it has visited as many vectors as an exact search would. That
// happens if the candidates are all far from the query.
func (e *exploration) run(ef, maxVisits int) (reach float64, err error) {
	search := e.graph.Explore(hnsw.Query{
		Vector: e.Vector, Space: &e.graph.querySpace, Count: ef, EF: ef, Filter: e.accept,
	})
	defer search.Close()
	visitWork := e.graph.DistanceWork()
	for done := false; !done; {
		before := search.Work()
		if before > maxVisits*visitWork {
			return math.Inf(1), nil
		}
		done = search.Run(stepWork)
		spent := search.Work() - before
		if err := e.Budget.Reserve(spent / visitWork * visitBytes); err != nil {
			return 0, err
		}
		if err := e.Budget.Spend(spent); err != nil {
			return 0, err
		}
	}
	matches := search.Results()
	if len(matches) < ef {
		return math.Inf(1), nil
	}
	for _, m := range matches {
		e.note(e.graph.values[m.ID()])
	}
	return float64(matches[ef-1].Distance()), nil
}

// accept is the filter of the search. It accepts only one node of a value, so that a document with many vectors cannot
// displace the others. Such a value is noted at once, because that node need not be its nearest.
func (e *exploration) accept(node uint32) (accepted bool, work int) {
	v := e.graph.values[node]
	if len(v.vectors) > len(e.Vector) {
		return e.note(v), len(v.entries)
	}
	return slices.ContainsFunc(v.entries, e.Candidates.Contains), len(v.entries)
}

// note adds the candidates that have a value to found, and reports whether any of them is new.
func (e *exploration) note(v *value) (added bool) {
	for _, entry := range v.entries {
		if e.Candidates.Contains(entry) {
			added = e.found.CheckedAdd(entry) || added
		}
	}
	return added
}
