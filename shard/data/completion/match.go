package completion

import (
	"math"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
)

// foldings maps each character of the Basic Multilingual Plane to the first character of its case folding. RediSearch
// compares only that one, so that "ß" matches "s".
var foldings = sync.OnceValue(func() []uint16 {
	table, folder := make([]uint16, 1<<16), cases.Fold()
	for r := range table {
		first, _ := utf8.DecodeRuneInString(folder.String(string(rune(r))))
		table[r] = uint16(first)
	}
	return table
})

// foldFirst returns the first character of text without its case, and its size in text. A byte that is not valid UTF-8
// becomes a negative number, so that it matches only itself.
func foldFirst(text string) (r rune, size int) {
	r, size = utf8.DecodeRuneInString(text)
	switch {
	case r < utf8.RuneSelf:
		return unicode.ToLower(r), size
	case size == 1:
		return -rune(text[0]), size
	case r <= math.MaxUint16:
		return rune(foldings()[r]), size
	}
	return r, size
}

// pattern is a Levenshtein automaton for the texts that begin with a prefix, with up to one edit if fuzzy is set.
type pattern struct {
	prefix []rune // the results of foldFirst
	fuzzy  bool
}

// alignments is a set of the ways in which the start of a text can correspond to the start of the prefix.
type alignments uint8

const (
	unedited alignments = 1 << iota
	inserted            // The text has one more character.
	replaced
	omitted   // The text lacks one character.
	completed // The whole prefix has been matched with one edit.
)

// state is the state of a pattern after it has read the start of a text.
type state struct {
	bytes, runes int
	possible     alignments
}

func (s state) has(a alignments) bool { return s.possible&a != 0 }

func (p *pattern) start() state { return p.closure(state{possible: unedited}) }

// matchesUnedited reports whether the text begins with the prefix.
func (p *pattern) matchesUnedited(s state) bool { return s.has(unedited) && s.runes == len(p.prefix) }

// isFinal reports whether the rest of the text makes no difference.
func (p *pattern) isFinal(s state) bool {
	return s.possible == 0 || p.matchesUnedited(s) || s.has(completed) && !s.has(unedited)
}

// read continues to read text. Unless that is a whole text, it stops before a character that is cut off.
func (p *pattern) read(s state, text string, isWhole bool) state {
	for s.bytes < len(text) && !p.isFinal(s) && (isWhole || utf8.FullRuneInString(text[s.bytes:])) {
		r, size := foldFirst(text[s.bytes:])
		s = p.closure(state{s.bytes + size, s.runes + 1, p.step(s, r)})
	}
	return s
}

// step returns the alignments that are possible after one more character.
func (p *pattern) step(s state, r rune) alignments {
	isAt := func(i int) bool { return i >= 0 && i < len(p.prefix) && p.prefix[i] == r }
	kept := completed
	if isAt(s.runes - 1) {
		kept |= inserted
	}
	if isAt(s.runes) {
		kept |= unedited | replaced
	}
	if isAt(s.runes + 1) {
		kept |= omitted
	}
	if p.fuzzy && s.has(unedited) {
		return s.possible&kept | inserted | replaced
	}
	return s.possible & kept
}

// closure adds the alignments that follow from the others without reading a character.
func (p *pattern) closure(s state) state {
	if p.fuzzy && s.has(unedited) {
		s.possible |= omitted
	}
	remaining := len(p.prefix) - s.runes
	if remaining == 1 && s.has(omitted) || remaining == 0 && s.has(replaced) || remaining == -1 && s.has(inserted) {
		s.possible |= completed
	}
	return s
}
