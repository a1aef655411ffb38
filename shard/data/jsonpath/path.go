package jsonpath

import "github.com/troupedb/troupe/shard/data/jsondoc"

// Path is a parsed path. It refers to the text from which it was parsed, and is not safe for concurrent use. The zero
// value is the JSONPath "$".
type Path struct {
	// Legacy is set if the path is not a JSONPath.
	Legacy bool
	steps  []step
}

type stepKind byte

const (
	byName      stepKind = iota // the member with the given name
	byNames                     // those with any of several names
	byIndexes                   // the elements with the given indexes
	bySlice                     // a range of elements
	byFilter                    // the children that satisfy a filter
	allChildren                 // every element or member
	descendants                 // the value itself, and all values within it
)

// step selects values relative to each match of the steps before it.
type step struct {
	kind    stepKind
	name    []byte
	names   [][]byte
	numbers []int // the indexes, or the start, end and stride of a slice
	filter  filter
}

// filter holds if all conditions of any of its alternatives do.
type filter [][]condition

// condition is a filter in parentheses, a comparison, or a test for the existence of its left operand.
type condition struct {
	group       filter
	left, right operand
	operator    string // empty unless it is a comparison
	pattern     compiledPattern
}

// operand is a constant, or a path that begins with '@' or '$'.
type operand struct {
	origin    byte // 0 for a constant
	steps     []step
	constant  jsondoc.Value
	isEscaped bool // The constant is a string with a backslash or a quote.

	// A path that begins at the document's root has the same match for every child that a filter tests. If there is at
	// most one, it is kept for the duration of a search.
	cached   []jsondoc.Value
	cachedIn uint64 // see Matcher.search
}

// IsRoot reports whether p has no steps.
func (p *Path) IsRoot() bool { return len(p.steps) == 0 }

// IsStatic reports whether each step of p is a single name or index.
func (p *Path) IsStatic() bool {
	for i := range p.steps {
		if s := &p.steps[i]; s.kind != byName && (s.kind != byIndexes || len(s.numbers) > 1) {
			return false
		}
	}
	return true
}

// CutName splits a path that ends with a single name into that name and the path of its parent. ok is false for any
// other path.
func (p *Path) CutName() (parent Path, name []byte, ok bool) {
	last := len(p.steps) - 1
	if last < 0 || p.steps[last].kind != byName {
		return parent, nil, false
	}
	return Path{p.Legacy, p.steps[:last]}, p.steps[last].name, true
}

// maxReusedSteps is the greatest number of steps whose memory Reset keeps.
const maxReusedSteps = 64

// Reset makes p the path "$", and drops its references to the text.
func (p *Path) Reset() {
	clear(p.steps)
	if p.Legacy, p.steps = false, p.steps[:0]; cap(p.steps) > maxReusedSteps {
		p.steps = nil
	}
}
