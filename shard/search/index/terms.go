package index

import (
	"cmp"
	"slices"
	"sort"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/text"
)

// textField holds what a query needs to know about the field of a token.
type textField struct {
	position                     int // in the schema
	wordFrequency, stemFrequency float64
}

func (f *textField) frequency(isStem bool) float64 {
	if isStem {
		return f.stemFrequency
	}
	return f.wordFrequency
}

// fieldSet is a set of TEXT fields, by TextNumber.
type fieldSet [2]uint64

var _ fieldSet = [schema.MaxTextFields / 64]uint64{}

func (f *fieldSet) add(field int)      { f[field/64] |= 1 << (field % 64) }
func (f *fieldSet) has(field int) bool { return f[field/64]&(1<<(field%64)) != 0 }

func (f fieldSet) and(g fieldSet) fieldSet { return fieldSet{f[0] & g[0], f[1] & g[1]} }

// restrict returns the fields of a set that are at the given positions of the schema. It keeps all of them if
// positions is nil, or if the index has the option NOFIELDS.
func (x *Index) restrict(fields fieldSet, positions []int) (kept fieldSet) {
	if positions == nil || x.def.NoFields {
		return fields
	}
	for _, i := range positions {
		if f := &x.def.Fields[i]; f.Type == schema.Text && fields.has(f.TextNumber) {
			kept.add(f.TextNumber)
		}
	}
	return kept
}

// queryTerm is a term of the index that a query looks for.
type queryTerm struct {
	id     termID
	isStem bool
	key    string
	rarity float64 // the inverse document frequency
}

// termSet is the part of a clause that matches the entries with any of its terms.
type termSet struct {
	terms    []queryTerm // sorted by ID
	postings int
}

// lookupWork is the work of finding a key in a tree.
const lookupWork = 10

// include adds a term to a set, if the index has it.
func (s *search) include(set *termSet, key string) {
	s.spend(lookupWork)
	if id, found := s.findTerm(key); found {
		s.addTerm(set, queryTerm{id: id, key: key})
	}
}

// addTerm adds a term to a set, given its ID and key.
func (s *search) addTerm(set *termSet, t queryTerm) {
	t.isStem, t.rarity = t.key[0] == stems[0], s.scoring.rarity(t.key)
	set.postings += s.terms.at(t.id).len()
	set.terms = appendWithin(s, set.terms, t)
}

// finish sorts a set and removes duplicates.
func (s *search) finish(set *termSet) {
	sortWithin(s, set.terms, func(a, b queryTerm) int { return cmp.Compare(a.id, b.id) })
	set.terms = slices.CompactFunc(set.terms, func(a, b queryTerm) bool { return a.id == b.id })
	s.termSets = append(s.termSets, set)
}

func (c *termSet) estimate() int { return c.postings }

func (c *termSet) candidates(s *search, within *roaring.Bitmap) (*roaring.Bitmap, bool) {
	if len(c.terms) == 1 {
		if t := s.terms.at(c.terms[0].id); t.long != nil { // This saves a copy.
			set := roaring.And(t.long, within)
			s.spend(t.work())
			return set, true
		}
	}
	set := roaring.New()
	for i := 0; i < len(c.terms) && s.err == nil; i++ {
		t := s.terms.at(c.terms[i].id)
		t.collect(set, within)
		s.spend(t.work())
	}
	return set, true
}

// tokensPerUnit is the number of tokens that are read in a unit of work.
const tokensPerUnit = 8

// each calls f with each term of the set that an entry has, and with its tokens. It walks the shorter of the two lists.
func (c *termSet) each(s *search, e *entry, f func(*queryTerm, []token)) {
	s.spend(1)
	if len(c.terms) <= len(e.tokens) {
		for i := range c.terms {
			tokens := e.occurrences(c.terms[i].id)
			s.spend(1 + len(tokens)/tokensPerUnit)
			if len(tokens) > 0 {
				f(&c.terms[i], tokens)
			}
		}
		return
	}
	for id, tokens := range e.distinctTerms() {
		i := sort.Search(len(c.terms), func(i int) bool { return c.terms[i].id >= id })
		s.spend(1 + len(tokens)/tokensPerUnit)
		if i < len(c.terms) && c.terms[i].id == id {
			f(&c.terms[i], tokens)
		}
	}
}

// wordClause matches one term, a synonym group, or the words that fit a pattern, of which the best gives the score.
type wordClause struct {
	termSet
	key       string // empty for a pattern
	fields    fieldSet
	documents int // that have the term according to the statistics, or everyEntry for a pattern
}

func (s *search) compileWord(n *query.Node, fields fieldSet) clause {
	if n.Kind != query.Term {
		c := &wordClause{fields: fields, documents: everyEntry}
		s.expandOnce(&c.termSet, words, n, text.Lower(n.Text))
		return c
	}
	s.spend(s.expansionWork(s.request))
	forms := s.appendForms(make([]form, 0, 4), s.request, n, fields)
	if len(forms) == 1 {
		return s.compileKey(forms[0].key, forms[0].fields)
	}
	c := &union{make([]clause, 0, len(forms))}
	for i := 0; i < len(forms) && s.err == nil; i++ {
		c.children = append(c.children, s.compileKey(forms[i].key, forms[i].fields))
	}
	return c
}

func (s *search) compileKey(key string, fields fieldSet) clause {
	c := &wordClause{key: key, fields: fields, documents: int(s.scoring.stats.frequencies[key])}
	if isGroupKey(key) {
		s.includeGroup(&c.termSet, key)
	} else {
		s.include(&c.termSet, key)
	}
	s.finish(&c.termSet)
	return c
}

func (c *wordClause) candidates(s *search, within *roaring.Bitmap) (*roaring.Bitmap, bool) {
	set, _ := c.termSet.candidates(s, within)
	return set, c.fields == s.allFields
}

func (c *wordClause) evaluate(s *search, e *entry, locate bool) (best outcome) {
	if len(c.terms) == 1 {
		tokens := e.occurrences(c.terms[0].id)
		s.spend(2 + len(tokens)/tokensPerUnit)
		return c.evaluateTerm(s, e, &c.terms[0], tokens, locate)
	}
	c.eachKey(s, e, func(t *queryTerm, tokens []token) {
		o := c.evaluateTerm(s, e, t, tokens, locate)
		best.matches, best.score = best.matches || o.matches, max(best.score, o.score)
	})
	return best
}

func (c *wordClause) evaluateTerm(s *search, e *entry, t *queryTerm, tokens []token, locate bool) outcome {
	frequency, found := 0.0, false
	for _, token := range tokens {
		f := &s.textFields[token.textField()]
		frequency += f.frequency(t.isStem) // As in Redis, all fields count toward the score.
		if !c.fields.has(int(token.textField())) || e.hasExpired(f.position, s.view.Now) {
			continue
		}
		found = true
		if locate && !s.def.NoOffsets {
			s.positions = appendWithin(s, s.positions, token.position())
		}
	}
	if !found {
		return outcome{}
	}
	if s.def.NoFrequencies {
		frequency = 1
	}
	return outcome{matches: true, score: s.scoring.term(e, frequency, t.rarity)}
}

// tagClause matches a list of tags, whose scores add up, or a pattern, whose best tag gives the score.
type tagClause struct {
	termSet
	field     int
	isPattern bool
}

// compileTags makes one clause of all literal tags, so that the work for an entry does not grow with their number.
func (s *search) compileTags(n *query.Node) clause {
	list := &tagClause{field: n.Field}
	var patterns []clause
	for _, child := range n.Children {
		tag := normalizeTag(&s.def.Fields[n.Field], child.Text)
		if child.Kind == query.Term {
			s.include(&list.termSet, tagsOf(n.Field).key(tag))
			continue
		}
		c := &tagClause{field: n.Field, isPattern: true}
		s.expandOnce(&c.termSet, tagsOf(n.Field), child, tag)
		patterns = append(patterns, c)
	}
	s.finish(&list.termSet)
	if patterns == nil {
		return list
	}
	return &union{append(patterns, list)}
}

func (c *tagClause) evaluate(s *search, e *entry, _ bool) outcome {
	scores := make([]float64, 0, 4)
	c.each(s, e, func(t *queryTerm, _ []token) { scores = append(scores, s.scoring.term(e, 1, t.rarity)) })
	switch {
	case len(scores) == 0 || e.hasExpired(c.field, s.view.Now):
		return outcome{}
	case len(scores) == 1 || c.isPattern:
		return outcome{matches: true, score: slices.Max(scores)}
	}
	slices.Sort(scores) // The rounding of the sum must not depend on the IDs of the terms.
	sum := outcome{matches: true, spread: len(scores) - 1}
	for _, score := range scores {
		sum.score = s.scoring.either(sum.score, score)
	}
	return sum
}

// missingClause matches the entries that lack a field.
type missingClause struct {
	termSet
	field int
}

func (s *search) compileMissing(n *query.Node) clause {
	c := &missingClause{field: n.Field}
	s.include(&c.termSet, absenceOf(n.Field).key(""))
	return c
}

func (c *missingClause) evaluate(s *search, e *entry, _ bool) outcome {
	o := outcome{matches: e.hasExpired(c.field, s.view.Now)}
	c.each(s, e, func(*queryTerm, []token) { o.matches = true })
	return o
}
