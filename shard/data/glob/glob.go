package glob

// Match reports whether pattern matches all of s. With nocase, ASCII letters
// match in either case.
func Match(pattern, s []byte, nocase bool) bool {
	if len(s) == 0 {
		return len(pattern) == 0
	}
	p, i, ok := matchSegment(pattern, s, nocase)
	if !ok || p == len(pattern) {
		return ok && i == len(s)
	}
	for {
		start := skipStars(pattern, p)
		n := 0 // the number of elements in the segment
		for p = start; p < len(pattern) && pattern[p] != '*'; n++ {
			if n == len(s)-i {
				return false
			}
			p, _ = matchOne(pattern, p, 0, false)
		}
		if p == len(pattern) {
			_, _, ok = matchSegment(pattern[start:], s[len(s)-n:], nocase)
			return ok
		}
		end := search(pattern[start:p], n, s[i:], nocase)
		if end < 0 {
			return false
		}
		i += end
	}
}

// matchSegment matches the elements before the first star against the beginning of s. It returns how many bytes of the
// pattern and of s it has read.
func matchSegment(pattern, s []byte, nocase bool) (p, i int, ok bool) {
	for ; p < len(pattern) && pattern[p] != '*'; i++ {
		if i == len(s) {
			return p, i, false
		}
		if p, ok = matchOne(pattern, p, s[i], nocase); !ok {
			return p, i, false
		}
	}
	return p, i, true
}

// Searches reports whether matching the pattern requires a search through the string, which is the case if it has a
// segment between two stars. The time to match any other pattern does not grow with the length of the string.
func Searches(pattern []byte) bool {
	afterStar := false
	for p := 0; p < len(pattern); {
		if pattern[p] != '*' {
			p, _ = matchOne(pattern, p, 0, false)
			continue
		}
		if afterStar {
			return true
		}
		p, afterStar = skipStars(pattern, p), true
	}
	return false
}

// skipStars returns the position of the first byte at or after p that is not a star.
func skipStars(pattern []byte, p int) int {
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p
}

// matchOne matches c against the element at p, which must not be a star, and returns the start of the next element.
// Callers that only need to skip the element pass any c.
func matchOne(pattern []byte, p int, c byte, nocase bool) (next int, ok bool) {
	switch pattern[p] {
	case '?':
		return p + 1, true
	case '[':
		return matchClass(pattern, p+1, c, nocase)
	case '\\':
		if p+1 < len(pattern) {
			p++
		}
	}
	return p + 1, equal(pattern[p], c, nocase)
}

// matchClass matches c against the class whose contents start at p.
func matchClass(pattern []byte, p int, c byte, nocase bool) (next int, ok bool) {
	negated := p < len(pattern) && pattern[p] == '^'
	if negated {
		p++
	}
	match := false
	for ; p < len(pattern) && pattern[p] != ']'; p++ {
		switch remaining := len(pattern) - p; {
		case pattern[p] == '\\' && remaining >= 2:
			p++
			match = match || pattern[p] == c
		case remaining >= 3 && pattern[p+1] == '-':
			match = match || inRange(pattern[p], pattern[p+2], c, nocase)
			p += 2
		default:
			match = match || equal(pattern[p], c, nocase)
		}
	}
	// An unterminated class consumes the rest of the pattern, so the result is clamped to its length.
	return min(p+1, len(pattern)), match != negated
}

// inRange reports whether c is in a range, with the semantics of Redis: bytes are signed, the ends may be in either
// order, and case is folded only after the ends have been ordered.
func inRange(from, to, c byte, nocase bool) bool {
	if int8(from) > int8(to) {
		from, to = to, from
	}
	if nocase {
		from, to, c = lower(from), lower(to), lower(c)
	}
	return int8(from) <= int8(c) && int8(c) <= int8(to)
}

func equal(a, b byte, nocase bool) bool {
	return a == b || nocase && lower(a) == lower(b)
}

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

// LiteralPrefix returns the prefix of pattern that every case-sensitive match must start with. exact reports whether
// pattern has no special bytes at all, and therefore matches only itself.
func LiteralPrefix(pattern []byte) (prefix []byte, exact bool) {
	for i, c := range pattern {
		switch c {
		case '*', '?', '[', '\\':
			return pattern[:i], false
		}
	}
	return pattern, true
}

// MaxSegment is the maximum length in bytes of a segment that follows a star. It also limits the combined length of a
// pattern's classes and repeated stars.
const MaxSegment = 512

// TooComplex reports whether the pattern exceeds MaxSegment. Commands reject such patterns. Any other pattern, however
// long, is matched in time linear in the length of the string.
func TooComplex(pattern []byte) bool {
	if len(pattern) <= MaxSegment {
		return false
	}
	segment := -1 // where the part after the last star begins
	extra := 0    // bytes of classes and repeated stars
	for p := 0; p < len(pattern); {
		next := skipStars(pattern, p)
		if next > p {
			segment = next
			extra += next - p - 1
		} else if next, _ = matchOne(pattern, p, 0, false); pattern[p] == '[' {
			extra += next - p
		}
		if extra > MaxSegment || segment >= 0 && next-segment > MaxSegment {
			return true
		}
		p = next
	}
	return false
}
