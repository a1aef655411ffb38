package index

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/search/query"
)

// DefaultMinAffix is the default of Request.MinAffix, as in Redis.
const DefaultMinAffix = 2

// Expansions remembers the terms that patterns match. It is valid for one view, whose entries keep their terms in the
// index. The zero value is empty. It is not safe for concurrent use.
type Expansions struct{ terms map[*query.Node][]queryTerm }

// expandOnce is like expand for an empty set, but uses the expansions of the view. It also finishes the set.
func (s *search) expandOnce(set *termSet, space namespace, n *query.Node, pattern string) {
	known := cmp.Or(s.view.Expansions, &Expansions{})
	terms, found := known.terms[n]
	if !found {
		s.expand(set, space, n, pattern)
	}
	for i := 0; i < len(terms) && s.err == nil; i++ {
		s.addTerm(set, terms[i])
		s.spend(2)
	}
	s.finish(set)
	if known.terms == nil {
		known.terms = map[*query.Node][]queryTerm{}
	}
	if s.err == nil {
		known.terms[n] = set.terms
	}
}

// expand adds the terms of a namespace that a node with a pattern matches, given its normalized text.
func (s *search) expand(set *termSet, space namespace, n *query.Node, pattern string) {
	switch {
	case n.Kind == query.Fuzzy:
		if n.AllowsEmpty && utf8.RuneCountInString(pattern) <= int(n.Edits) {
			s.include(set, words.key(""))
		}
		s.expandFuzzy(set, []rune(pattern), int(n.Edits))
	case n.Kind == query.Wildcard:
		literal := pattern[:strings.IndexAny(pattern+"*", `*?\`)]
		s.scanTerms(set, space, literal, func(term string) bool {
			return (term != "" || space != words) && s.matchesWildcard(pattern, term)
		})
	case len(pattern) < cmp.Or(s.request.MinAffix, DefaultMinAffix):
	case n.Kind == query.Prefix:
		s.scanTerms(set, space, pattern, func(string) bool { return true })
	case n.Kind == query.Suffix:
		s.scanTerms(set, space, "", func(term string) bool { return strings.HasSuffix(term, pattern) })
	case n.Kind == query.Infix:
		s.scanTerms(set, space, "", func(term string) bool { return strings.Contains(term, pattern) })
	}
}

// bytesPerUnit is the number of bytes of text or of a bitmap that are processed in a unit of work.
const bytesPerUnit = 32

// stepsPerUnit is the number of steps of a matching algorithm in a unit of work.
const stepsPerUnit = 16

// scanTerms adds the terms that start with a prefix and for which matches is true. That function may pause.
func (s *search) scanTerms(set *termSet, space namespace, prefix string, matches func(term string) bool) {
	prefix = space.key(prefix)
	chunk := make([]queryTerm, 0, scanChunk)
	for next := prefix; s.err == nil; next = chunk[scanChunk-1].key + "\x00" {
		chunk = s.readTerms(chunk[:0], next)
		for _, t := range chunk {
			s.spend(2 + len(t.key)/bytesPerUnit)
			if s.err != nil || !strings.HasPrefix(t.key, prefix) {
				return
			}
			if matches(t.key[len(space):]) {
				s.addTerm(set, t)
			}
		}
		if len(chunk) < scanChunk {
			return
		}
	}
}

// readTerms fills the capacity of a list with the terms from a key onward.
func (s *search) readTerms(list []queryTerm, from string) []queryTerm {
	s.spend(lookupWork)
	s.dictionary.Ascend(from, func(key string, id termID) bool {
		list = append(list, queryTerm{id: id, key: key})
		data.PrefetchLine(unsafe.StringData(key))
		return len(list) < cap(list)
	})
	return list
}

// matchesWildcard matches a pattern in which * stands for any characters, ? for one, and a backslash escapes.
func (s *search) matchesWildcard(pattern, term string) bool {
	p, t := 0, 0
	afterStar, starEnd := -1, 0 // where the pattern and the term continue after the latest star
	for step := 1; s.err == nil; step++ {
		if step%stepsPerUnit == 0 {
			s.spend(1)
		}
		literal := p
		if p+1 < len(pattern) && pattern[p] == '\\' {
			literal++
		}
		switch {
		case p < len(pattern) && pattern[p] == '*':
			p++
			afterStar, starEnd = p, t
		case t == len(term):
			return p == len(pattern)
		case p < len(pattern) && pattern[p] == '?':
			p, t = p+1, t+runeSize(term[t:])
		case p < len(pattern) && pattern[literal] == term[t]:
			p, t = literal+1, t+1
		case afterStar < 0:
			return false
		default:
			starEnd += runeSize(term[starEnd:])
			p, t = afterStar, starEnd
		}
	}
	return false
}

func runeSize(s string) int {
	_, size := utf8.DecodeRuneInString(s)
	return size
}

// expandFuzzy adds the words within a Levenshtein distance of a word. Once a prefix is too far from the word, it skips
// all terms that have it.
func (s *search) expandFuzzy(set *termSet, word []rune, edits int) {
	row, first := make([]int, len(word)+1), make([]queryTerm, 0, 1)
	for next := words.key("\x00"); s.err == nil; {
		first = s.readTerms(first[:0], next)
		if len(first) == 0 || first[0].key[0] != words[0] {
			return
		}
		key := first[0].key
		read := levenshtein(row, word, key[len(words):], edits)
		s.spend((len(key) + len(read)*len(word)) / stepsPerUnit)
		if row[len(word)] <= edits {
			s.addTerm(set, first[0])
		}
		next = key + "\x00"
		// In another term, an invalid byte can be the start of a valid character.
		if slices.Min(row) > edits && utf8.ValidString(read) {
			next = max(next, words.key(read+"\xff"))
		}
	}
}

// levenshtein reads a term until its distance from every prefix of a word exceeds the limit. It leaves those distances
// in row, and returns the part of the term that it has read.
func levenshtein(row []int, word []rune, term string, limit int) (read string) {
	for i := range row {
		row[i] = i
	}
	for offset, r := range term {
		if slices.Min(row) > limit {
			return term[:offset]
		}
		diagonal := row[0]
		row[0]++
		for i, want := range word {
			if want != r {
				diagonal++
			}
			diagonal, row[i+1] = row[i+1], min(diagonal, row[i]+1, row[i+1]+1)
		}
	}
	return term
}
