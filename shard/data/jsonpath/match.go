package jsonpath

import (
	"errors"

	"github.com/troupedb/troupe/shard/data/jsondoc"
)

// ErrTooComplex means that a path needs more work than its Matcher allows.
var ErrTooComplex = errors.New("the path needs too much work for this document")

// ErrPattern means that a regular expression uses syntax that RedisJSON has and package regexp lacks.
var ErrPattern = errors.New("the regular expression has a repetition above 1000, an operation on character classes " +
	"or a flag that is not supported")

// A path can match the same value any number of times, so a short one can ask for exponential work. One unit of work is
// about one visit of a value.
const (
	matchWork    = 4  // A match costs more than a visit, so that the work also bounds their memory.
	bytesPerWork = 16 // of values that are compared
)

// MaxMatches limits the matches of one path, which take 40 bytes each.
const MaxMatches = 1 << 21

// Budget limits the memory of a Matcher.
type Budget interface {
	// ReserveMatches accounts for n more matches, until Matcher.Reset. An error becomes the result of Matcher.Find.
	ReserveMatches(n int) error
}

// matchesPerReservation is the number of matches between two calls of a Budget.
const matchesPerReservation = 4096

// Matcher finds the matches of paths. It can be reused.
type Matcher struct {
	// Work is the work that remains. Find subtracts from it.
	Work int
	// Budget, if not nil, must allow the memory for large numbers of matches.
	Budget Budget
	// found holds the matches so far, followed by those of the operands that are being evaluated.
	found []jsondoc.Value
	used  int // the greatest length that found has had

	search uint64 // counts the calls of Find
	err    error  // is the result of Find if Work is negative
}

// Find returns the matches of p in the document root, in the order of RedisJSON. They may repeat or contain each other.
// The result is valid until the next call, and the caller may change it. The error is ErrTooComplex, ErrPattern
// or that of the Budget.
func (m *Matcher) Find(p *Path, root jsondoc.Value) ([]jsondoc.Value, error) {
	m.found, m.search, m.err = m.found[:0], m.search+1, ErrTooComplex
	m.follow(p.steps, root, root)
	if m.Work < 0 {
		return nil, m.err
	}
	return m.found, nil
}

// maxReusedMatches is the greatest number of matches whose memory Reset keeps.
const maxReusedMatches = 1024

// Reset drops the references to documents.
func (m *Matcher) Reset() {
	if cap(m.found) > maxReusedMatches {
		m.found = nil
	}
	clear(m.found[:min(m.used, cap(m.found))])
	m.used = 0
}

// spend reports whether n more units of work are allowed.
func (m *Matcher) spend(n int) bool {
	m.Work -= n
	return m.Work >= 0
}

// add appends a match, or ends the search if that exceeds a limit.
func (m *Matcher) add(v jsondoc.Value) {
	if len(m.found) == MaxMatches {
		m.Work = -1
	}
	if !m.spend(matchWork) {
		return
	}
	m.found = append(m.found, v)
	if len(m.found) <= m.used {
		return
	}
	m.used = len(m.found)
	if m.used%matchesPerReservation == 0 && m.Budget != nil {
		if err := m.Budget.ReserveMatches(matchesPerReservation); err != nil {
			m.Work, m.err = -1, err
		}
	}
}

// follow appends the matches of the steps from v on. root is the value for which "$" stands in a filter.
func (m *Matcher) follow(steps []step, v, root jsondoc.Value) {
	if len(steps) == 0 {
		m.add(v)
		return
	}
	if !m.spend(1) || !v.IsContainer() { // Even the step descendants is followed by one that needs children.
		return
	}
	switch s, rest := &steps[0], steps[1:]; s.kind {
	case byName:
		m.followName(s.name, rest, v, root)
	case byNames:
		for _, name := range s.names {
			m.followName(name, rest, v, root)
		}
	case byIndexes:
		for _, index := range s.numbers {
			first := position(index, v.Len())
			m.followSlice(first, min(first+1, v.Len()), 1, rest, v, root)
		}
	case bySlice:
		m.followSlice(position(s.numbers[0], v.Len()), position(s.numbers[1], v.Len()), s.numbers[2], rest, v, root)
	case descendants:
		m.follow(rest, v, root)
		m.followChildren(nil, steps, v, root)
	default:
		m.followChildren(s.filter, rest, v, root)
	}
}

func (m *Matcher) followName(name []byte, steps []step, v, root jsondoc.Value) {
	if !m.spend(1) || v.Kind() != jsondoc.Object {
		return
	}
	if member, found := v.Member(name, &m.Work); found {
		m.follow(steps, member, root)
	}
}

// position converts an index that may be negative or out of range to one from 0 to length.
func position(index, length int) int {
	if index < 0 {
		return max(0, length+index)
	}
	return min(index, length)
}

func (m *Matcher) followSlice(start, end, stride int, steps []step, v, root jsondoc.Value) {
	if !m.spend(1) || v.Kind() != jsondoc.Array {
		return
	}
	c, stride := v.Children(), min(stride, max(1, end))
	for i, gap := start, start; i < end && m.spend(c.Skip(gap)); i, gap = i+stride, stride-1 {
		c.Next()
		m.follow(steps, c.Value, root)
	}
}

// followChildren follows the steps from each child of v that satisfies f, or from all of them if f is nil.
func (m *Matcher) followChildren(f filter, steps []step, v, root jsondoc.Value) {
	for c := v.Children(); m.Work >= 0 && c.Next(); {
		if f == nil || m.satisfies(f, c.Value, root) {
			m.follow(steps, c.Value, root)
		}
	}
}
