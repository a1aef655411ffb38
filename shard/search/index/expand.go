package index

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/troupedb/troupe/shard/search/query"
)

// minAffixBytes is the size of the shortest prefix, suffix or infix that matches anything, as in Redis.
const minAffixBytes = 2

// expand adds the terms of a namespace that a node with a pattern matches, given its normalized text.
func (s *search) expand(set *termSet, space namespace, n *query.Node, pattern string) {
	switch {
	case n.Kind == query.Fuzzy:
		s.scanTerms(set, space, "", newFuzzyMatcher(s, pattern, int(n.Edits)).matches)
	case n.Kind == query.Wildcard:
		literal := pattern[:strings.IndexAny(pattern+"*", `*?\`)]
		s.scanTerms(set, space, literal, func(term string) bool {
			return (term != "" || space != words) && s.matchesWildcard(pattern, term)
		})
	case len(pattern) < minAffixBytes:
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

// scanTerms adds the terms that start with a prefix and for which matches is true. That function may pause.
func (s *search) scanTerms(set *termSet, space namespace, prefix string, matches func(term string) bool) {
	prefix = space.key(prefix)
	chunk := make([]string, 0, scanChunk)
	for next := prefix; s.err == nil; next = chunk[scanChunk-1] + "\x00" {
		chunk = chunk[:0]
		s.dictionary.Ascend(next, func(key string, _ termID) bool {
			if !strings.HasPrefix(key, prefix) {
				return false
			}
			chunk = append(chunk, key)
			return len(chunk) < scanChunk
		})
		s.spend(lookupWork)
		for _, key := range chunk {
			s.spend(1 + len(key)/bytesPerUnit)
			if s.err == nil && matches(key[len(space):]) {
				s.include(set, key)
			}
		}
		if len(chunk) < scanChunk {
			return
		}
	}
}

// matchesWildcard matches a pattern in which * stands for any characters, ? for one, and a backslash escapes.
func (s *search) matchesWildcard(pattern, term string) bool {
	const stepsPerUnit = 16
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

// fuzzyMatcher finds the terms within a Levenshtein distance of a word.
type fuzzyMatcher struct {
	search *search
	word   []rune
	edits  int
	row    []int // the distance from each prefix of the word to the part of the term that has been read
	// rejected is a prefix that no match has. Terms arrive in order, so it also rules out many of the next ones.
	rejected string
}

func newFuzzyMatcher(s *search, word string, edits int) *fuzzyMatcher {
	runes := []rune(word)
	return &fuzzyMatcher{search: s, word: runes, edits: edits, row: make([]int, len(runes)+1)}
}

func (m *fuzzyMatcher) matches(term string) bool {
	if term == "" || m.rejected != "" && strings.HasPrefix(term, m.rejected) {
		return false
	}
	for i := range m.row {
		m.row[i] = i
	}
	for i, r := range term {
		m.read(r)
		if slices.Min(m.row) <= m.edits {
			continue
		}
		if r != utf8.RuneError { // In another term, an invalid byte can be the start of a valid character.
			m.rejected = term[:i+utf8.RuneLen(r)]
		}
		return false
	}
	return m.row[len(m.word)] <= m.edits
}

func (m *fuzzyMatcher) read(r rune) {
	m.search.spend(1 + len(m.word)/bytesPerUnit)
	diagonal := m.row[0]
	m.row[0]++
	for i, want := range m.word {
		if want != r {
			diagonal++
		}
		diagonal, m.row[i+1] = m.row[i+1], min(diagonal, m.row[i]+1, m.row[i+1]+1)
	}
}
