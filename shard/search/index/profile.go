package index

import (
	"time"
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/work"
)

// ClauseProfile describes how a node of a query has run.
type ClauseProfile struct {
	Node *query.Node   // nil for KNN, whose child is the root of the query
	Time time.Duration // including that of the children
	// Candidates counts the entries that the clause has selected from those that earlier clauses had left.
	Candidates int
	Children   []*ClauseProfile
	Terms      []TermProfile // those of a clause without children, in lexical order
}

// TermProfile is a term of the index that a clause has looked for.
type TermProfile struct {
	Text    string
	Entries int // in the view
}

// matchProfiled is Match for a budget that has a profile.
func (x *Index) matchProfiled(req *Request, view View, stats Statistics, budget *work.Budget) (Result, error) {
	span, top, start := budget.Begin("Index"), &ClauseProfile{}, budget.Profile().Clock.Elapsed()
	s := &search{Index: x, request: req, view: view, scoring: newScoring(req, stats), budget: budget, profile: top}
	s.compileRoot()
	set, exact := s.applyKNN(s.candidates())
	top.Time, top.Candidates = s.elapsed()-start, count(set)
	result := s.rankProfiled(set, exact)
	span.End(result.Total)
	if s.err != nil {
		return Result{}, s.err
	}
	result.Profile = top
	if req.Query.KNN == nil {
		result.Profile = top.Children[0]
	}
	return result, nil
}

func (s *search) elapsed() time.Duration { return s.budget.Profile().Clock.Elapsed() }

func (s *search) rankProfiled(candidates *roaring.Bitmap, exact bool) Result {
	if root := s.root; s.scoring.scorer != Unscored {
		s.root = &scoringStage{root, s.budget.Profile().Stage("Scorer")}
		defer func() { s.root = root }()
	}
	var span work.Span
	if s.request.Limit > 0 && s.request.Order.By != Unordered {
		span = s.budget.Begin("Sorter")
	}
	result := s.rank(candidates, exact)
	span.End(len(result.Hits) + len(result.IDs))
	return result
}

// scoringStage attributes the evaluations of a clause to a stage.
type scoringStage struct {
	clause
	stage *work.Stage
}

func (c *scoringStage) evaluate(s *search, e *entry, locate bool) outcome {
	defer s.budget.Profile().Begin(c.stage).End(1)
	return c.clause.evaluate(s, e, locate)
}

// profiled measures a clause.
type profiled struct {
	clause
	*ClauseProfile
}

// compileProfiled is like compileWeighted, and adds a child to search.profile.
func (s *search) compileProfiled(n *query.Node, fields fieldSet) clause {
	parent, c, firstSet := s.profile, &profiled{ClauseProfile: &ClauseProfile{Node: n}}, len(s.termSets)
	s.reserve(int(unsafe.Sizeof(*c.ClauseProfile)))
	parent.Children, s.profile = append(parent.Children, c.ClauseProfile), c.ClauseProfile
	start := s.elapsed()
	c.clause = s.compileWeighted(n, fields)
	c.addTime(s, start)
	s.profile = parent
	if c.Children == nil {
		c.Terms = s.profileTerms(s.termSets[firstSet:])
	}
	return c
}

func (s *search) profileTerms(sets []*termSet) (terms []TermProfile) {
	for _, set := range sets {
		for key, n := range set.documentCounts(s) {
			if n > 0 {
				terms = appendWithin(s, terms, TermProfile{textOf(key), int(n)})
			}
		}
	}
	sortWithin(s, terms, func(a, b TermProfile) int { return s.compareText(a.Text, b.Text) })
	return terms
}

func (c *profiled) addTime(s *search, start time.Duration) {
	const clockWork = 2
	c.Time += s.elapsed() - start
	s.spend(clockWork)
}

func (c *profiled) candidates(s *search, within *roaring.Bitmap) (*roaring.Bitmap, bool) {
	defer c.addTime(s, s.elapsed())
	set, exact := c.clause.candidates(s, within)
	c.Candidates += count(set)
	return set, exact
}

func (c *profiled) evaluate(s *search, e *entry, locate bool) outcome {
	defer c.addTime(s, s.elapsed())
	return c.clause.evaluate(s, e, locate)
}
