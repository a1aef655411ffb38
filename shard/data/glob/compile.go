package glob

import "bytes"

// Pattern is a case-sensitive pattern that is parsed once and then matched many times within a budget. The budget is
// counted in steps, each of which takes about as long as matching one byte against one element.
type Pattern struct {
	first   segment   // the part before the first star
	starred []segment // the part after each run of stars
}

// segment is a part of a pattern that has no star.
type segment struct {
	text    []byte
	n       int  // the number of elements
	literal bool // the text matches only itself
}

const (
	// segmentSteps is the fixed cost of examining a segment.
	segmentSteps = 2
	// literalBytesPerStep is the number of bytes of a literal segment that are compared in one step.
	literalBytesPerStep = 64
)

// Compile parses a pattern. The result refers to the argument, which must not change.
func Compile(pattern []byte) Pattern {
	first, p := parseSegment(pattern, 0)
	c := Pattern{first: first}
	for p < len(pattern) {
		var next segment
		next, p = parseSegment(pattern, skipStars(pattern, p))
		c.starred = append(c.starred, next)
	}
	return c
}

func parseSegment(pattern []byte, start int) (seg segment, end int) {
	for end = start; end < len(pattern) && pattern[end] != '*'; seg.n++ {
		end, _ = matchOne(pattern, end, 0, false)
	}
	seg.text = pattern[start:end]
	_, seg.literal = LiteralPrefix(seg.text)
	return seg, end
}

// Match reports whether the pattern matches all of s, and subtracts the steps that it took from the budget. If the
// budget is negative afterward, matching was abandoned and the result must be ignored.
func (c *Pattern) Match(s []byte, budget *int) bool {
	if !c.first.matchesStart(s, budget) {
		return false
	}
	if len(c.starred) == 0 || len(s) == 0 {
		return len(c.starred) == 0 && len(s) == c.first.n
	}
	s = s[c.first.n:]
	last := &c.starred[len(c.starred)-1]
	if last.n > len(s) || !last.matchesStart(s[len(s)-last.n:], budget) {
		return false
	}
	s = s[:len(s)-last.n]
	for i := range len(c.starred) - 1 {
		end := c.starred[i].find(s, budget)
		if end < 0 {
			return false
		}
		s = s[end:]
	}
	return true
}

// matchesStart reports whether the segment matches the beginning of s.
func (seg *segment) matchesStart(s []byte, budget *int) bool {
	if *budget -= segmentSteps; *budget < 0 || seg.n > len(s) {
		return false
	}
	if seg.literal {
		*budget -= seg.n / literalBytesPerStep
		return *budget >= 0 && bytes.HasPrefix(s, seg.text)
	}
	// Each element costs at least one step, so s is truncated to the length that the remaining budget can cover.
	read, _, ok := matchSegment(seg.text, s[:min(seg.n, *budget+1)], false)
	*budget -= read
	return ok
}

// find returns the end of the segment's leftmost match in s, or -1 if there is none or the budget runs out.
func (seg *segment) find(s []byte, budget *int) (end int) {
	if *budget -= segmentSteps; *budget < 0 || seg.n > len(s) {
		return -1
	}
	if seg.literal {
		perByte := 1 + seg.n/literalBytesPerStep
		s = s[:min(len(s), *budget/perByte+1)]
		at := bytes.Index(s, seg.text)
		if at < 0 {
			*budget -= len(s) * perByte
			return -1
		}
		*budget -= (at + seg.n) * perByte
		return at + seg.n
	}
	for i := 0; i+seg.n <= len(s) && *budget >= 0; i++ {
		if seg.matchesStart(s[i:], budget) {
			return i + seg.n
		}
	}
	return -1
}
