package stdlib

import "github.com/troupedb/troupe/coordinator/lua"

const (
	// maxCaptures is Lua's limit on the number of captures in one pattern.
	maxCaptures = 32
	// maxMatchDepth bounds the recursion depth of a match. Each single-character item with '-' or '?' adds one level.
	maxMatchDepth = 20000

	captureOpen     = -1
	capturePosition = -2
)

// matcher matches one Lua pattern against one subject. Each step counts toward the run's budget of steps, which
// therefore stops patterns that backtrack excessively.
type matcher struct {
	s        *lua.State
	src, pat string
	level    int // the number of captures
	depth    int
	capture  [maxCaptures]struct{ at, size int }
}

func (m *matcher) fail(text string) { m.s.Fail(1, text) }

// patAt returns the pattern's byte at p, or 0 past its end.
func (m *matcher) patAt(p int) byte {
	if p < len(m.pat) {
		return m.pat[p]
	}
	return 0
}

// itemEnd returns the index after the single-character item at p.
func (m *matcher) itemEnd(p int) int {
	switch m.pat[p] {
	case '%':
		if p+1 >= len(m.pat) {
			m.fail("malformed pattern (ends with '%')")
		}
		return p + 2
	case '[':
		end := m.setEnd(p + 1)
		m.s.Work((end - p) / 4)
		return end
	}
	return p + 1
}

func (m *matcher) setEnd(p int) int {
	if m.patAt(p) == '^' {
		p++
	}
	for first := true; first || m.patAt(p) != ']'; first = false {
		if p >= len(m.pat) {
			m.fail("malformed pattern (missing ']')")
		}
		if m.pat[p] == '%' && p+1 < len(m.pat) {
			p++
		}
		p++
	}
	return p + 1
}

func isAlpha(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }
func isDigit(c byte) bool { return '0' <= c && c <= '9' }
func isHex(c byte) bool   { return isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'f' }
func isSpace(c byte) bool { return c == ' ' || '\t' <= c && c <= '\r' }
func isPunct(c byte) bool { return '!' <= c && c <= '~' && !isAlpha(c) && !isDigit(c) }

// inClass reports whether c belongs to a character class. class is the letter after the %, such as 'd' for digits.
func inClass(c, class byte) bool {
	var in bool
	switch class | 0x20 {
	case 'a':
		in = isAlpha(c)
	case 'c':
		in = c < ' ' || c == 0x7f
	case 'd':
		in = isDigit(c)
	case 'l':
		in = 'a' <= c && c <= 'z'
	case 'p':
		in = isPunct(c)
	case 's':
		in = isSpace(c)
	case 'u':
		in = 'A' <= c && c <= 'Z'
	case 'w':
		in = isAlpha(c) || isDigit(c)
	case 'x':
		in = isHex(c)
	case 'z':
		in = c == 0
	default:
		return class == c
	}
	if !isAlpha(class) {
		return class == c
	}
	return in == (class&0x20 != 0)
}

// inSet reports whether c is in the set pat[p:end], which includes the brackets.
func (m *matcher) inSet(c byte, p, end int) bool {
	m.s.Work((end - p) / 4)
	in := true
	p++
	if m.pat[p] == '^' {
		in = false
		p++
	}
	last := end - 1
	for ; p < last; p++ {
		switch {
		case m.pat[p] == '%':
			p++
			if inClass(c, m.pat[p]) {
				return in
			}
		case p+2 < last && m.pat[p+1] == '-':
			if m.pat[p] <= c && c <= m.pat[p+2] {
				return in
			}
			p += 2
		case m.pat[p] == c:
			return in
		}
	}
	return !in
}

// single reports whether the subject's byte at i matches the item pat[p:end].
func (m *matcher) single(i, p, end int) bool {
	if i >= len(m.src) {
		return false
	}
	m.s.Work(1)
	c := m.src[i]
	switch m.pat[p] {
	case '.':
		return true
	case '%':
		return inClass(c, m.pat[p+1])
	case '[':
		return m.inSet(c, p, end)
	}
	return m.pat[p] == c
}

// matchAt matches the whole pattern at src[i:] and returns the end of the match, or -1.
func (m *matcher) matchAt(i int) int {
	m.level = 0
	return m.match(i, 0)
}

// match is like matchAt for pat[p:].
func (m *matcher) match(i, p int) int {
	if m.depth++; m.depth > maxMatchDepth {
		m.fail("pattern too complex")
	}
	m.s.Work(1)
	end := m.matchItems(i, p)
	m.depth--
	return end
}

func (m *matcher) matchItems(i, p int) int {
	for p < len(m.pat) {
		m.s.Work(1)
		switch c := m.pat[p]; {
		case c == '(':
			if m.patAt(p+1) == ')' {
				return m.open(i, p+2, capturePosition)
			}
			return m.open(i, p+1, captureOpen)
		case c == ')':
			return m.close(i, p+1)
		case c == '$' && p+1 == len(m.pat):
			if i == len(m.src) {
				return i
			}
			return -1
		case c == '%' && m.isSpecialEscape(p+1):
			if i, p = m.escape(i, p); i < 0 {
				return -1
			}
			continue
		}
		end := m.itemEnd(p)
		switch m.patAt(end) {
		case '?':
			if m.single(i, p, end) {
				if r := m.match(i+1, end+1); r >= 0 {
					return r
				}
			}
			p = end + 1
		case '*':
			return m.matchGreedy(i, p, end)
		case '+':
			if !m.single(i, p, end) {
				return -1
			}
			return m.matchGreedy(i+1, p, end)
		case '-':
			return m.matchLazy(i, p, end)
		default:
			if !m.single(i, p, end) {
				return -1
			}
			i, p = i+1, end
		}
	}
	return i
}

func (m *matcher) isSpecialEscape(p int) bool {
	c := m.patAt(p)
	return c == 'b' || c == 'f' || isDigit(c)
}

// escape matches %b, %f or a back reference such as %1. Its first result is negative if there is no match.
func (m *matcher) escape(i, p int) (int, int) {
	switch m.pat[p+1] {
	case 'b':
		return m.balance(i, p+2), p + 4
	case 'f':
		return m.frontier(i, p+2)
	}
	return m.backReference(i, m.pat[p+1]), p + 2
}

func (m *matcher) frontier(i, p int) (int, int) {
	if m.patAt(p) != '[' {
		m.fail("missing '[' after '%f' in pattern")
	}
	end := m.itemEnd(p)
	var prev, current byte
	if i > 0 {
		prev = m.src[i-1]
	}
	if i < len(m.src) {
		current = m.src[i]
	}
	if m.inSet(prev, p, end) || !m.inSet(current, p, end) {
		return -1, end
	}
	return i, end
}

func (m *matcher) balance(i, p int) int {
	if p+1 >= len(m.pat) {
		m.fail("unbalanced pattern")
	}
	opener, closer := m.pat[p], m.pat[p+1]
	if i >= len(m.src) || m.src[i] != opener {
		return -1
	}
	for depth := 1; ; {
		i++
		if i >= len(m.src) {
			return -1
		}
		m.s.Work(1)
		switch m.src[i] {
		case closer:
			depth--
			if depth == 0 {
				return i + 1
			}
		case opener:
			depth++
		}
	}
}

func (m *matcher) matchGreedy(i, p, end int) int {
	n := 0
	for m.single(i+n, p, end) {
		n++
	}
	for ; n >= 0; n-- {
		if r := m.match(i+n, end+1); r >= 0 {
			return r
		}
	}
	return -1
}

func (m *matcher) matchLazy(i, p, end int) int {
	for {
		if r := m.match(i, end+1); r >= 0 {
			return r
		}
		if !m.single(i, p, end) {
			return -1
		}
		i++
	}
}

func (m *matcher) open(i, p, kind int) int {
	if m.level >= maxCaptures {
		m.fail("too many captures")
	}
	m.capture[m.level].at, m.capture[m.level].size = i, kind
	m.level++
	r := m.match(i, p)
	if r < 0 {
		m.level--
	}
	return r
}

func (m *matcher) close(i, p int) int {
	l := m.level - 1
	for l >= 0 && m.capture[l].size != captureOpen {
		l--
	}
	if l < 0 {
		m.fail("invalid pattern capture")
	}
	m.capture[l].size = i - m.capture[l].at
	r := m.match(i, p)
	if r < 0 {
		m.capture[l].size = captureOpen
	}
	return r
}

// backReference matches the text of an earlier capture.
func (m *matcher) backReference(i int, digit byte) int {
	l := int(digit) - '1'
	if l < 0 || l >= m.level || m.capture[l].size == captureOpen {
		m.fail("invalid capture index")
	}
	c := m.capture[l]
	m.s.Scan(max(c.size, 0))
	if c.size < 0 || len(m.src)-i < c.size || m.src[c.at:c.at+c.size] != m.src[i:i+c.size] {
		return -1
	}
	return i + c.size
}

// captured returns capture l of a match of src[from:to]. If there are no captures, the first is the whole match.
func (m *matcher) captured(l, from, to int) lua.Value {
	if l >= m.level {
		if l != 0 {
			m.fail("invalid capture index")
		}
		return substring(m.s, m.src, from, to)
	}
	c := m.capture[l]
	switch c.size {
	case captureOpen:
		m.fail("unfinished capture")
	case capturePosition:
		return lua.Int(c.at + 1)
	}
	return substring(m.s, m.src, c.at, c.at+c.size)
}

// pushCaptures pushes all captures, but at least the given number, and returns how many it has pushed.
func (m *matcher) pushCaptures(from, to, atLeast int) int {
	n := max(m.level, atLeast)
	for l := range n {
		m.s.Push(m.captured(l, from, to))
	}
	return n
}
