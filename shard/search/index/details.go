package index

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

// Details tells why the hits of a Result match. Its methods need the same lock and view as Match.
type Details struct{ search *search }

// Word is a word of a hash that matches a query.
type Word struct {
	Field  int // the position in the schema
	Number int // of the earlier words in the field, apart from stop words
	// Term is equal for the words that match the same term of the query. The rarer that is, the higher is Rarity.
	Term, Rarity int
}

// Words returns the words of a hit that contribute to its match, in the order of the document. It reuses the memory of
// buffer. As in Redis, a term that has matched counts wherever it occurs, even outside its phrase or field.
func (d Details) Words(buffer []Word, id ID, budget *work.Budget) ([]Word, error) {
	const usualWords = 4
	s, e, found := d.search, d.search.entries.at(id), slices.Grow(buffer[:0], usualWords)
	s.budget, s.matched = budget, slices.Grow(s.matched[:0], usualWords)
	s.collectTerms(s.root, e)
	sortWithin(s, s.matched, func(a, b *queryTerm) int { return s.compareText(a.key, b.key) })
	starts, next, key, seen := e.fieldStarts(), Word{}, "", map[termID]bool{}
	s.spend(len(e.tokens) / tokensPerUnit)
	for i := 0; i < len(s.matched) && s.err == nil; i++ {
		term := s.matched[i]
		if seen[term.id] {
			continue
		}
		seen[term.id] = true
		if term.key != key {
			key, next.Term, next.Rarity = term.key, i, int(s.scoring.stats.rarity(term.key, TFIDF))
		}
		for _, t := range e.occurrences(term.id) {
			next.Field, next.Number = s.textFields[t.textField()].position, int(t.position()-starts[t.textField()])
			found = appendWithin(s, found, next)
			s.spend(1)
		}
	}
	sortWithin(s, found, func(a, b Word) int { return cmp.Or(a.Field-b.Field, a.Number-b.Number, a.Term-b.Term) })
	return slices.CompactFunc(found, func(a, b Word) bool { return a.Field == b.Field && a.Number == b.Number }), s.err
}

// fieldStarts returns the position of the first word of each field, by TextNumber.
func (e *entry) fieldStarts() (starts [schema.MaxTextFields]int32) {
	for _, t := range e.tokens {
		if start := &starts[t.textField()]; t.position() > 0 && (*start == 0 || t.position() < *start) {
			*start = t.position()
		}
	}
	return starts
}

// collectTerms adds the terms by which an entry matches a clause to search.matched.
func (s *search) collectTerms(c clause, e *entry) {
	var children []clause
	switch c := c.(type) {
	case *profiled:
		s.collectTerms(c.clause, e)
	case *weighted:
		s.collectTerms(c.clause, e)
	case *optional:
		s.collectTerms(c.child, e)
	case *union:
		children = c.children
	case *intersection:
		if c.evaluate(s, e, false).matches {
			children = c.children
		}
	case *wordClause:
		c.each(s, e, func(t *queryTerm, tokens []token) {
			if c.evaluateTerm(s, e, t, tokens, false).matches {
				s.matched = appendWithin(s, s.matched, t)
			}
		})
	}
	s.spend(1)
	for i := 0; i < len(children) && s.err == nil; i++ {
		s.collectTerms(children[i], e)
	}
}
