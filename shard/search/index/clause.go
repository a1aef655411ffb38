package index

import (
	"cmp"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/troupedb/troupe/shard/search/query"
)

// clause is a node of a query that is bound to an index. Its results are meaningless once the search has failed.
type clause interface {
	// estimate returns about the number of matches, so that selective clauses can run first.
	estimate() int
	// candidates returns a subset of within that has all of its matches, and whether it has nothing else. It ignores
	// expiry. The result is read-only, because it may be within itself.
	candidates(s *search, within *roaring.Bitmap) (set *roaring.Bitmap, exact bool)
	// evaluate checks and scores one entry. If locate is set and the entry matches, it appends the positions of the
	// matching words to s.positions.
	evaluate(s *search, e *entry, locate bool) outcome
}

// outcome is the result of a clause for one entry. It is zero unless the entry matches.
type outcome struct {
	matches bool
	score   float64
	spread  int // the distance between the matches of the clause's children, for scorers that use it
}

// everyEntry is the estimate of a clause that selects nothing by itself.
const everyEntry = int(None)

// clauseBytes and clauseWork are the cost of compiling a node.
const (
	clauseBytes = 128
	clauseWork  = 4
)

// compile returns the clause for a node whose words must be in the given fields.
func (s *search) compile(n *query.Node, fields fieldSet) clause {
	s.reserve(clauseBytes)
	s.spend(clauseWork)
	switch {
	case s.err != nil:
		return &union{}
	case s.profile != nil:
		return s.compileProfiled(n, fields)
	}
	return s.compileWeighted(n, fields)
}

func (s *search) compileWeighted(n *query.Node, fields fieldSet) clause {
	c := s.compileUnweighted(n, s.restrict(fields, n.TextFields))
	if n.Weight == 1 {
		return c
	}
	return &weighted{c, n.Weight}
}

func (s *search) compileUnweighted(n *query.Node, fields fieldSet) clause {
	switch n.Kind {
	case query.Everything:
		if s.request.Query.KNN != nil { // The asterisk then only says that there is no filter.
			return &weighted{everything{}, 0}
		}
		return everything{}
	case query.Intersection, query.Phrase:
		return s.compileIntersection(n, fields)
	case query.Union:
		return &union{s.compileChildren(n, fields)}
	case query.Not:
		return &negation{s.compile(n.Children[0], fields)}
	case query.Optional:
		return &optional{s.compile(n.Children[0], fields)}
	case query.Term, query.Prefix, query.Suffix, query.Infix, query.Wildcard, query.Fuzzy:
		return s.compileWord(n, fields)
	case query.Tags:
		return s.compileTags(n)
	case query.VectorRange:
		return s.vectorClause(n.Vector)
	case query.Shape:
		return s.compileShape(n)
	case query.Missing:
		return s.compileMissing(n)
	case query.Numbers, query.Circle:
		if !s.def.Fields[n.Field].NoIndex {
			return s.compileNumbers(n)
		}
	}
	return &union{}
}

func (s *search) compileChildren(n *query.Node, fields fieldSet) []clause {
	children := make([]clause, len(n.Children))
	for i, child := range n.Children {
		children[i] = s.compile(child, fields)
	}
	return children
}

// weighted multiplies the score of a clause.
type weighted struct {
	clause
	weight float64
}

func (c *weighted) evaluate(s *search, e *entry, locate bool) outcome {
	o := c.clause.evaluate(s, e, locate)
	o.score *= c.weight
	return o
}

type everything struct{}

func (everything) estimate() int { return everyEntry }

func (everything) candidates(_ *search, within *roaring.Bitmap) (*roaring.Bitmap, bool) {
	return within, true
}

func (everything) evaluate(s *search, e *entry, _ bool) outcome {
	return outcome{matches: true, score: s.scoring.term(e, 1, 1)}
}

// optional matches every entry, and scores those that its child matches.
type optional struct{ child clause }

func (*optional) estimate() int { return everyEntry }

func (*optional) candidates(_ *search, within *roaring.Bitmap) (*roaring.Bitmap, bool) {
	return within, true
}

func (c *optional) evaluate(s *search, e *entry, locate bool) outcome {
	s.spend(1)
	o := c.child.evaluate(s, e, locate)
	o.matches = true
	return o
}

type negation struct{ child clause }

func (*negation) estimate() int { return everyEntry }

func (c *negation) candidates(s *search, within *roaring.Bitmap) (*roaring.Bitmap, bool) {
	s.spend(bitmapWork(within))
	return roaring.AndNot(within, s.matches(c.child, within)), true
}

func (c *negation) evaluate(s *search, e *entry, _ bool) outcome {
	s.spend(1)
	return outcome{matches: !c.child.evaluate(s, e, false).matches}
}

// union matches nothing if it has no children.
type union struct{ children []clause }

func (c *union) estimate() (sum int) {
	for _, child := range c.children {
		sum += child.estimate()
	}
	return sum
}

func (c *union) candidates(s *search, within *roaring.Bitmap) (*roaring.Bitmap, bool) {
	all, exact := roaring.New(), true
	for i := 0; i < len(c.children) && s.err == nil; i++ {
		set, isExact := c.children[i].candidates(s, within)
		all.Or(set)
		exact = exact && isExact
		s.spend(bitmapWork(all))
	}
	return all, exact
}

func (c *union) evaluate(s *search, e *entry, locate bool) (sum outcome) {
	s.spend(1)
	g := s.openGroup()
	for i := 0; i < len(c.children) && s.err == nil; i++ {
		o := c.children[i].evaluate(s, e, locate || s.scoring.usesSpread)
		if o.matches {
			sum.matches, sum.score = true, s.scoring.either(sum.score, o.score)
			s.endMember()
		}
	}
	sum.spread = s.spread(g)
	s.closeGroup(g, locate)
	return sum
}

type intersection struct {
	// Unless inOrder is set, rare words come first in children, because Redis measures their spread in that order.
	children   []clause
	byEstimate []clause
	slop       int
	inOrder    bool
}

func (s *search) compileIntersection(n *query.Node, fields fieldSet) clause {
	c := &intersection{children: s.compileChildren(n, fields), slop: n.Slop, inOrder: n.InOrder || s.request.InOrder}
	switch {
	case len(c.children) == 1:
		return c.children[0]
	case s.def.NoOffsets:
		c.slop, c.inOrder = query.AnySlop, false
	case n.Kind == query.Phrase:
		c.slop, c.inOrder = 0, true
	case n.Slop == query.AnySlop && s.request.HasSlop:
		c.slop = max(s.request.Slop, query.AnySlop)
	}
	if !c.inOrder {
		s.sortClauses(c.children, documentsWith)
	}
	c.byEstimate = slices.Clone(c.children)
	s.sortClauses(c.byEstimate, clause.estimate)
	return c
}

// sortClauses sorts clauses by a number, and keeps the order of equal ones.
func (s *search) sortClauses(clauses []clause, number func(clause) int) {
	type numbered struct {
		clause
		number, position int
	}
	list := make([]numbered, len(clauses))
	for i, c := range clauses {
		list[i] = numbered{c, number(c), i}
	}
	sortWithin(s, list, func(a, b numbered) int { return cmp.Or(a.number-b.number, a.position-b.position) })
	for i := range list {
		clauses[i] = list[i].clause
	}
}

// documentsWith estimates the matches of a clause on words from the statistics, so it is the same on all nodes.
func documentsWith(c clause) (n int) {
	switch c := c.(type) {
	case *wordClause:
		return c.documents
	case *weighted:
		return documentsWith(c.clause)
	case *profiled:
		return documentsWith(c.clause)
	case *intersection:
		return documentsWith(c.children[0]) / len(c.children)
	case *union:
		for _, child := range c.children {
			n += documentsWith(child)
		}
		return n
	}
	return everyEntry
}

func (c *intersection) usesPositions() bool { return c.inOrder || c.slop != query.AnySlop }

func (c *intersection) estimate() int { return c.byEstimate[0].estimate() }

func (c *intersection) candidates(s *search, within *roaring.Bitmap) (*roaring.Bitmap, bool) {
	exact := !c.usesPositions()
	for i := 0; i < len(c.byEstimate) && !within.IsEmpty() && s.err == nil; i++ {
		set, isExact := c.byEstimate[i].candidates(s, within)
		within, exact = set, exact && isExact
	}
	return within, exact
}

func (c *intersection) evaluate(s *search, e *entry, locate bool) outcome {
	g, sum := s.openGroup(), outcome{matches: true}
	for i := 0; i < len(c.children) && sum.matches && s.err == nil; i++ {
		o := c.children[i].evaluate(s, e, locate || c.usesPositions() || s.scoring.usesSpread)
		sum.matches, sum.score = o.matches, sum.score+o.score
		s.endMember()
	}
	if sum.matches && (!c.usesPositions() || s.areNear(g, c.slop, c.inOrder)) {
		sum.spread = s.spread(g)
	} else {
		sum = outcome{}
	}
	s.closeGroup(g, locate && sum.matches)
	return sum
}
