package array

import (
	"bytes"
	"errors"
	"slices"

	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/data/regex"
	"github.com/troupedb/troupe/shard/reply"
)

// These limits are the same as in Redis.
const (
	maxPredicates = 250
	maxRegexBytes = 2048
)

// The regular expressions of one command share a budget of steps; see package regex. It consists of a fixed part, a
// part that grows with the patterns, and a part that grows with the elements that are searched. The work of a command
// is therefore linear in the size of its arguments and data, whatever the patterns.
const (
	baseSteps           = 1 << 22
	stepsPerPatternByte = 4 * regex.CompileSteps
	stepsPerElementByte = 64
)

// Each glob pattern that searches (see glob.Searches) reads a whole element. Those beyond the first freeGlobs may read
// maxGlobBytes in total, which can take about a minute.
const (
	freeGlobs          = 4
	maxGlobBytes int64 = 4 << 30
)

const (
	errTooManyGlobs      reply.Error = "ERR too many GLOB predicates for this much data" + reply.Undone
	errTooManyPredicates reply.Error = "ERR too many predicates, maximum is 250"
	errRegexEmpty        reply.Error = "ERR regular expression is empty"
	errRegexTooLong      reply.Error = "ERR regular expression is too long, maximum is 2048 bytes"
	errTooComplex        reply.Error = "ERR regular expression is too complex" + reply.Undone
)

type predicateKind int

const (
	byEquality predicateKind = iota
	bySubstring
	byGlob
	byRegex
)

// predicateNames holds the keyword of each predicateKind.
var predicateNames = [...]string{"EXACT", "MATCH", "GLOB", "RE"}

type predicate struct {
	kind    predicateKind
	pattern []byte
	re      *regex.Regexp
}

// filter decides which elements ARGREP returns. Call add for each predicate, then compile, and then matches.
type filter struct {
	predicates []predicate
	all        bool // every predicate must hold, and not just one
	nocase     bool
	globs      int // the number of glob patterns that search

	budget, granted int    // the steps that are left, and those that have been granted in total
	lowered         []byte // buffer for an element in lower case
}

// add adds a predicate. It returns an error reply, or "".
func (f *filter) add(kind predicateKind, pattern []byte) reply.Error {
	switch {
	case len(f.predicates) == maxPredicates:
		return errTooManyPredicates
	case kind == byRegex && len(pattern) > maxRegexBytes:
		return errRegexTooLong
	case kind == byGlob && glob.TooComplex(pattern):
		return reply.ErrPatternTooComplex
	case kind == byGlob && glob.Searches(pattern):
		f.globs++
	}
	f.predicates = append(f.predicates, predicate{kind: kind, pattern: pattern})
	return ""
}

// compile prepares the predicates once the options are known. It returns an error reply, or "".
func (f *filter) compile() reply.Error {
	if len(f.predicates) == 0 {
		return reply.ErrSyntax
	}
	f.grant(baseSteps)
	for i := range f.predicates {
		switch p := &f.predicates[i]; {
		case p.kind == byRegex && len(p.pattern) == 0:
			return errRegexEmpty
		case p.kind == byRegex:
			f.grant(stepsPerPatternByte * len(p.pattern))
			var err error
			if p.re, err = regex.Compile(p.pattern, f.nocase, &f.budget); errors.Is(err, regex.ErrBudget) {
				return errTooComplex
			} else if err != nil {
				return reply.Error("ERR " + err.Error())
			}
		case p.kind != byGlob && f.nocase:
			p.pattern = appendLower(nil, p.pattern)
		}
	}
	return ""
}

func (f *filter) grant(steps int) { f.budget, f.granted = f.budget+steps, f.granted+steps }

// regexSteps returns the number of steps that the regular expressions have taken.
func (f *filter) regexSteps() int { return f.granted - f.budget }

// exhausted reports whether the budget has run out, which makes the last result of matches meaningless.
func (f *filter) exhausted() bool { return f.budget < 0 }

func (f *filter) matches(val []byte) bool {
	f.grant(stepsPerElementByte * (len(val) + 1))
	f.lowered = f.lowered[:0]
	for i := range f.predicates {
		if f.holds(&f.predicates[i], val) != f.all {
			return !f.all
		}
	}
	return f.all
}

func (f *filter) holds(p *predicate, val []byte) bool {
	switch p.kind {
	case byEquality:
		return len(val) == len(p.pattern) && bytes.Equal(f.fold(val), p.pattern)
	case bySubstring:
		return bytes.Contains(f.fold(val), p.pattern)
	case byGlob:
		return glob.Match(p.pattern, val, f.nocase)
	default:
		return p.re.Match(val, &f.budget)
	}
}

// fold returns the current element, in lower case if case is ignored.
func (f *filter) fold(val []byte) []byte {
	if !f.nocase {
		return val
	}
	if len(f.lowered) == 0 {
		f.lowered = appendLower(f.lowered, val)
	}
	return f.lowered
}

// appendLower appends text with its ASCII letters in lower case.
func appendLower(dst, text []byte) []byte {
	dst = slices.Grow(dst, len(text))
	for _, b := range text {
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		}
		dst = append(dst, b)
	}
	return dst
}
