package index

import (
	"cmp"
	"iter"
	"slices"

	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/text"
)

// Expander selects the other forms in which a word of a query matches.
type Expander uint8

// These are the expanders. The default one combines the others.
const (
	DefaultExpander Expander = iota
	SynonymExpander
	PhoneticExpander
	StemExpander
)

// ExpanderNamed returns the expander that an argument of EXPANDER names. Names are case-sensitive.
func ExpanderNamed(name string) (_ Expander, ok bool) {
	i := slices.Index([]string{"DEFAULT", "SYNONYM", "PHONETIC", "SBSTEM"}, name)
	return Expander(i), i >= 0
}

// includes reports whether e adds the forms that other does.
func (e Expander) includes(other Expander) bool { return e == DefaultExpander || e == other }

// form is a key that matches a word of a query in some fields.
type form struct {
	key    string
	fields fieldSet
}

// appendForms appends the forms of a Term, in the order of Redis. They do not depend on the entries of the index.
func (x *Index) appendForms(forms []form, req *Request, n *query.Node, fields fieldSet) []form {
	word := text.Lower(n.Text)
	forms = append(forms, form{words.key(word), fields})
	if n.Verbatim || req.Verbatim {
		return forms
	}
	if req.Expander.includes(SynonymExpander) {
		for _, group := range req.Synonyms.Groups(word) {
			forms = append(forms, form{synonymGroups.key(group), fields})
		}
	}
	if req.Expander.includes(PhoneticExpander) && !n.NoPhonetic && fields.and(x.phoneticFields) != (fieldSet{}) {
		if code := text.PhoneticCode(word); code != "" {
			forms = append(forms, form{sounds.key(code), fields})
		}
	}
	if req.Expander.includes(StemExpander) {
		forms = x.appendStems(forms, word, cmp.Or(req.Language, x.def.Language), fields)
	}
	return forms
}

// expansionWork estimates the work of appendForms.
func (x *Index) expansionWork(req *Request) int {
	units := req.Synonyms.LookupBytes() / bytesPerUnit
	if x.phoneticFields != (fieldSet{}) {
		units += phoneticWork
	}
	return units
}

func (x *Index) appendStems(forms []form, word, language string, fields fieldSet) []form {
	stemmed := fields.and(x.stemmedFields)
	if stemmed == (fieldSet{}) {
		return forms
	}
	if fields != x.allFields { // As in Redis, a search of all fields also finds the bare stem in NOSTEM fields.
		fields = stemmed
	}
	// A word that is its own stem is indexed only as a word.
	stem := text.StemmerFor(language).Stem(word)
	forms = append(forms, form{stems.key(stem), fields})
	if stem != word {
		forms = append(forms, form{words.key(stem), fields})
	}
	return forms
}

func isGroupKey(key string) bool { return key[0] == synonymGroups[0] }

// includeGroup adds the words of a synonym group to an empty set. They are scored as occurrences of one term, because
// Redis indexes them in that way.
func (s *search) includeGroup(set *termSet, key string) {
	s.reserve(clauseBytes + len(key))
	s.spend(clauseWork + s.request.Synonyms.LookupBytes()/bytesPerUnit)
	for _, word := range s.request.Synonyms.Words(key[len(synonymGroups):]) {
		s.spend(lookupWork + (len(key)+len(word))/bytesPerUnit)
		if s.err != nil {
			return
		}
		if id, found := s.findTerm(words.key(word)); found {
			s.addTerm(set, queryTerm{id: id, key: key})
		}
	}
}

// isGroup reports whether the terms are the words of a synonym group. They then all have the key of that group.
func (c *termSet) isGroup() bool { return len(c.terms) > 0 && isGroupKey(c.terms[0].key) }

// eachKey is like each, but passes the tokens of all words of a synonym group at once.
func (c *termSet) eachKey(s *search, e *entry, f func(*queryTerm, []token)) {
	if !c.isGroup() {
		c.each(s, e, f)
		return
	}
	s.tokens = s.tokens[:0]
	c.each(s, e, func(_ *queryTerm, tokens []token) { s.tokens = append(s.tokens, tokens...) })
	if len(s.tokens) > 0 {
		f(&c.terms[0], s.tokens)
	}
}

// documentCounts yields each key of the set, with the number of entries in the view that have it.
func (c *termSet) documentCounts(s *search) iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		if c.isGroup() {
			entries, _ := c.candidates(s, s.view.Entries)
			yield(c.terms[0].key, entries.GetCardinality())
			return
		}
		for i, more := 0, true; i < len(c.terms) && more && s.err == nil; i++ {
			list := s.terms.at(c.terms[i].id).postings
			n := list.countWithin(s.view.Entries)
			s.spend(list.work())
			more = yield(c.terms[i].key, n)
		}
	}
}
