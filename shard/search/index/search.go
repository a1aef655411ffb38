package index

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/work"
)

// search is the state of one request on one index.
type search struct {
	*Index
	request *Request
	view    View
	scoring scoring
	budget  *work.Budget
	// err is the first error of the budget. Every long loop ends once it is set.
	err error

	root          clause
	termSets      []*termSet // those that scores depend on
	vectorClauses []*vectorClause
	readsNumbers  bool
	readsShapes   bool
	profile       *ClauseProfile // of the clause that is being compiled, or nil without a profile
	matched       []*queryTerm   // reused by Details.Words
	tokens        []token        // reused by termSet.eachKey
	positionStack
}

func (x *Index) newSearch(req *Request, view View, sc scoring, budget *work.Budget) *search {
	s := &search{Index: x, request: req, view: view, scoring: sc, budget: budget}
	s.compileRoot()
	return s
}

func (s *search) compileRoot() {
	s.root = s.compile(s.request.Query.Root, s.restrict(s.allFields, s.request.InFields))
}

// Match runs a request. stats is the sum of its Statistics on all indexes that share the documents.
func (x *Index) Match(req *Request, view View, stats Statistics, budget *work.Budget) (Result, error) {
	if budget.Profile() != nil {
		return x.matchProfiled(req, view, stats, budget)
	}
	s := x.newSearch(req, view, newScoring(req, stats), budget)
	if req.TagsOf != nil {
		tags := s.tagsOfMatches(req.TagsOf.Number)
		return Result{Tags: tags}, s.err
	}
	result := s.rank(s.applyKNN(s.candidates()))
	if s.err != nil {
		return Result{}, s.err
	}
	return result, nil
}

func height(n *query.Node) int {
	below := 0
	for _, child := range n.Children {
		below = max(below, height(child))
	}
	return below + 1
}

// candidates returns entries that include all matches of the root, and whether they include nothing else.
func (s *search) candidates() (set *roaring.Bitmap, exact bool) {
	s.reserve(height(s.request.Query.Root) * s.entries.bitmapBytes()) // Each level of the query keeps a bitmap.
	set, exact = s.root.candidates(s, s.view.Entries)
	if first, ok := s.expiries.Min(); ok && first.value <= float64(s.view.Now) {
		set = s.applyExpiry(set)
	}
	if s.request.InKeys != nil {
		set = s.filter(set, func(e *entry) bool {
			_, listed := s.request.InKeys[e.key]
			return listed
		})
	}
	return set, exact
}

// applyExpiry corrects the candidates for the entries whose key or fields have expired, but are not deleted yet.
func (s *search) applyExpiry(set *roaring.Bitmap) *roaring.Bitmap {
	affected := roaring.New()
	s.expiries.collect(s, interval{math.Inf(-1), float64(s.view.Now)}, affected, s.view.Entries)
	set = roaring.AndNot(set, affected)
	set.Or(s.filter(affected, func(e *entry) bool {
		return !hasPassed(e.expiry, s.view.Now) && !s.hasExpiredVector(e) && s.root.evaluate(s, e, false).matches
	}))
	return set
}

// matches returns exactly the entries of within that a clause matches, apart from expiry. The result is read-only.
func (s *search) matches(c clause, within *roaring.Bitmap) *roaring.Bitmap {
	set, exact := c.candidates(s, within)
	if exact {
		return set
	}
	return s.filter(set, func(e *entry) bool { return c.evaluate(s, e, false).matches })
}

func (s *search) filter(set *roaring.Bitmap, keep func(*entry) bool) *roaring.Bitmap {
	kept := roaring.New()
	s.eachEntry(set, func(e *entry) bool {
		if keep(e) {
			kept.Add(e.id)
		}
		return true
	})
	return kept
}

// eachEntry calls f for the entries of a set, until it returns false or the search fails. It works in batches, so that
// cache misses overlap.
func (s *search) eachEntry(set *roaring.Bitmap, f func(*entry) bool) {
	var batch [16]ID
	ids := set.ManyIterator()
	for n := ids.NextMany(batch[:]); n > 0; n = ids.NextMany(batch[:]) {
		s.spend(n)
		s.prefetch(batch[:n])
		for _, id := range batch[:n] {
			if s.err != nil || !f(s.entries.at(id)) {
				return
			}
		}
	}
}

// prefetch starts loading entries, and then those of their parts that the request reads.
func (s *search) prefetch(ids []ID) {
	for _, id := range ids {
		data.PrefetchAll(s.entries.at(id))
	}
	for _, id := range ids {
		e := s.entries.at(id)
		if len(s.termSets) > 0 {
			data.PrefetchSlice(e.tokens)
		}
		if s.readsNumbers {
			data.PrefetchSlice(e.numbers)
		}
		if e.extras != &noExtras {
			data.PrefetchLine(e.extras)
		}
		if order := &s.request.Order; order.By == ByColumn {
			e.prefetchColumn(&s.def.Fields[order.Position])
		}
	}
	for i := 0; s.readsShapes && i < len(ids); i++ {
		data.PrefetchSlice(s.entries.at(ids[i]).shapes)
	}
}

func (s *search) spend(units int) {
	if s.err == nil {
		s.err = s.budget.Spend(units)
	}
}

func (s *search) reserve(bytes int) {
	if s.err == nil {
		s.err = s.budget.Reserve(bytes)
	}
}

// appendWithin appends to a list within the budget of a search. It drops the element if that has no room.
func appendWithin[T any](s *search, list []T, element T) []T {
	if len(list) == cap(list) {
		more := len(list) + 1
		s.reserve(more * int(unsafe.Sizeof(element)))
		if s.err != nil {
			return list
		}
		list = slices.Grow(list, more)
	}
	return append(list, element)
}

// sortWithin sorts a list within the budget of a search. compare may spend more of it.
func sortWithin[T any](s *search, list []T, compare func(a, b T) int) {
	if s.err == nil && len(list) > 1 {
		err := work.Sort(s.budget, list, func(a, b T) (order, cost int) { return compare(a, b), 1 })
		s.err = cmp.Or(s.err, err)
	}
}

// TermMatcher lists the words, stems and tags of a request that an entry has.
type TermMatcher struct{ search *search }

// TermMatcher returns a matcher for the entries that the index has now, for as long as they stay in it.
func (x *Index) TermMatcher(req *Request, budget *work.Budget) TermMatcher {
	return TermMatcher{x.newSearch(req, View{Entries: roaring.New()}, scoring{scorer: Unscored}, budget)}
}

// Terms returns the terms of an entry in the order of the query. A stem starts with a plus sign.
func (m TermMatcher) Terms(id ID) (terms []string, err error) {
	s := m.search
	for i := 0; i < len(s.termSets) && s.err == nil; i++ {
		start := len(terms)
		s.termSets[i].eachKey(s, s.entries.at(id), func(t *queryTerm, _ []token) {
			terms = appendWithin(s, terms, textOf(t.key))
		})
		sortWithin(s, terms[start:], strings.Compare)
	}
	return terms, s.err
}
