package stdlib

import (
	"strings"

	"github.com/troupedb/troupe/coordinator/lua"
)

var stringFunctions = lua.Functions{
	"byte":    stringByte,
	"char":    char,
	"dump":    dump,
	"find":    func(s *lua.State) int { return search(s, true) },
	"format":  format,
	"gfind":   gmatch,
	"gmatch":  gmatch,
	"gsub":    gsub,
	"len":     func(s *lua.State) int { return s.Return(lua.Int(len(s.CheckString(1)))) },
	"lower":   func(s *lua.State) int { return flipCase(s, 'A', 'Z') },
	"match":   func(s *lua.State) int { return search(s, false) },
	"rep":     rep,
	"reverse": reverse,
	"sub":     sub,
	"upper":   func(s *lua.State) int { return flipCase(s, 'a', 'z') },
}

// relative converts a position that may count from the end of a string to one that counts from the start.
func relative(pos, length int) int {
	if pos < 0 {
		pos += length + 1
	}
	return max(pos, 0)
}

// substring returns text[from:to], where text is the whole of a Lua string.
func substring(s *lua.State, text string, from, to int) lua.Value {
	if to-from == len(text) {
		return lua.String(text)
	}
	return s.NewString(text[from:to])
}

func stringByte(s *lua.State) int {
	text := s.CheckString(1)
	from := relative(s.OptLong(2, 1), len(text))
	to := min(relative(s.OptLong(3, from), len(text)), len(text))
	if from = max(from, 1); from > to {
		return 0
	}
	if !s.HasRoom(to - from + 1) {
		s.Fail(1, "stack overflow (string slice too long)")
	}
	s.Work(to - from)
	for i := from; i <= to; i++ {
		s.Push(lua.Int(int(text[i-1])))
	}
	return to - from + 1
}

func char(s *lua.State) int {
	b := s.NewBytes(s.Top())
	for i := range b {
		c := s.CheckInt(i + 1)
		if c < 0 || c > 255 {
			s.FailArgument(i+1, "invalid value")
		}
		b[i] = byte(c)
	}
	return s.Return(lua.Borrow(b))
}

// dump returns only the header of Lua's bytecode, because no script can load bytecode.
func dump(s *lua.State) int {
	if s.CheckFunction(1).Function().IsNative() {
		s.Fail(1, "unable to dump given function")
	}
	return s.Return(lua.String("\x1bLuaQ\x00\x01\x04\b\x04\b\x00"))
}

// flipCase flips the case of every letter in the range [lo, hi].
func flipCase(s *lua.State, lo, hi byte) int {
	text := s.CheckString(1)
	s.Work(len(text) / 4)
	b := s.NewBytes(len(text))
	for i := range b {
		if b[i] = text[i]; lo <= b[i] && b[i] <= hi {
			b[i] ^= 0x20
		}
	}
	return s.Return(lua.Borrow(b))
}

func rep(s *lua.State) int {
	text := s.CheckString(1)
	b := s.NewBytes(max(s.CheckInt(2), 0) * len(text))
	for n := copy(b, text); n < len(b); {
		n += copy(b[n:], b[:n])
	}
	return s.Return(lua.Borrow(b))
}

func reverse(s *lua.State) int {
	text := s.CheckString(1)
	s.Work(len(text) / 4)
	b := s.NewBytes(len(text))
	for i := range b {
		b[i] = text[len(text)-1-i]
	}
	return s.Return(lua.Borrow(b))
}

func sub(s *lua.State) int {
	text := s.CheckString(1)
	from := max(relative(s.CheckLong(2), len(text)), 1)
	to := min(relative(s.OptLong(3, -1), len(text)), len(text))
	if from > to {
		return s.Return(lua.String(""))
	}
	return s.Return(substring(s, text, from-1, to))
}

// index returns the same result as strings.Index and counts the work. It passes only a prefix of a long needle to
// strings.Index and compares the rest itself. Otherwise, crafted input could make one uninterruptible call compare the
// whole needle at every position.
func index(s *lua.State, text, needle string) int {
	const maxPrefix = 64
	prefix := needle[:min(len(needle), maxPrefix)]
	for at := 0; ; at++ {
		i := strings.Index(text[at:], prefix)
		if i < 0 {
			s.Work((len(text) - at) / 2)
			return -1
		}
		s.Work(1 + i/2 + len(needle)/lua.BytesPerStep)
		if at += i; strings.HasPrefix(text[at:], needle) {
			return at
		}
	}
}

// checkPattern returns argument n as a pattern. In Lua 5.1, a zero byte ends a pattern.
func checkPattern(s *lua.State, n int) string {
	pattern := s.CheckString(n)
	s.Work(len(pattern) / 4)
	return cString(pattern)
}

// search implements string.find and string.match.
func search(s *lua.State, find bool) int {
	text, pattern := s.CheckString(1), checkPattern(s, 2)
	at := min(max(relative(s.OptLong(3, 1), len(text))-1, 0), len(text))
	if find && (s.Arg(4).Truthy() || !strings.ContainsAny(pattern, "^$*+?.([%-")) {
		needle := s.Arg(2).Text()
		if i := index(s, text[at:], needle); i >= 0 {
			return s.Return(lua.Int(at+i+1), lua.Int(at+i+len(needle)))
		}
		return s.Return(lua.Nil)
	}
	pattern, anchored := strings.CutPrefix(pattern, "^")
	m := matcher{s: s, src: text, pat: pattern}
	for ; at <= len(text); at++ {
		switch end := m.matchAt(at); {
		case end >= 0 && find:
			return s.Return(lua.Int(at+1), lua.Int(end)) + m.pushCaptures(at, end, 0)
		case end >= 0:
			return m.pushCaptures(at, end, 1)
		case anchored:
			return s.Return(lua.Nil)
		}
	}
	return s.Return(lua.Nil)
}

func gmatch(s *lua.State) int {
	text, pattern := s.CheckString(1), checkPattern(s, 2)
	at := 0
	return s.Return(s.NewNative(func(s *lua.State) int {
		m := matcher{s: s, src: text, pat: pattern}
		for from := at; from <= len(text); from++ {
			if end := m.matchAt(from); end >= 0 {
				at = max(end, from+1)
				return m.pushCaptures(from, end, 1)
			}
		}
		return 0
	}, s.Arg(1), s.Arg(2)))
}

func gsub(s *lua.State) int {
	text, pattern := s.CheckString(1), checkPattern(s, 2)
	limit := s.OptInt(4, len(text)+1)
	switch s.Arg(3).Type() {
	case lua.TypeString, lua.TypeNumber:
		s.CheckString(3)
	case lua.TypeFunction, lua.TypeTable:
	default:
		s.FailArgument(3, "string/function/table expected")
	}
	pattern, anchored := strings.CutPrefix(pattern, "^")
	m, out := matcher{s: s, src: text, pat: pattern}, s.NewBuffer()
	copied, n := 0, 0 // text[:copied] has been accounted for in out.
	for at := 0; at <= len(text) && n < limit; {
		end := m.matchAt(at)
		if end >= 0 {
			out.Add(text[copied:at])
			m.addReplacement(&out, s.Arg(3), at, end)
			copied, n = end, n+1
		}
		if at = max(end, at+1); anchored {
			break
		}
	}
	out.Add(text[copied:])
	return s.Return(out.Finish(), lua.Int(n))
}

// addReplacement appends the replacement for the match src[from:to].
func (m *matcher) addReplacement(out *lua.Buffer, replacement lua.Value, from, to int) {
	var v lua.Value
	switch replacement.Type() {
	case lua.TypeFunction:
		m.s.Push(replacement)
		m.s.Call(m.pushCaptures(from, to, 1), 1)
		v = m.s.Pop()
	case lua.TypeTable:
		v = m.s.Index(replacement, m.captured(0, from, to))
	default:
		m.expand(out, replacement.Text(), from, to)
		return
	}
	switch {
	case !v.Truthy():
		out.Add(m.src[from:to])
	case v.IsString(), v.IsNumber():
		out.AddValue(v)
	default:
		m.fail("invalid replacement value (a " + v.Type().String() + ")")
	}
}

// expand appends a replacement string, substituting %0 to %9.
func (m *matcher) expand(out *lua.Buffer, text string, from, to int) {
	for {
		literal, rest, found := strings.Cut(text, "%")
		m.s.Work(1)
		out.Add(literal)
		switch {
		case !found:
			return
		case rest == "":
			out.AddByte(0) // Lua 5.1 copies the C string's terminator here.
			return
		case !isDigit(rest[0]):
			out.AddByte(rest[0])
		case rest[0] == '0':
			out.Add(m.src[from:to])
		default:
			out.AddValue(m.captured(int(rest[0]-'1'), from, to))
		}
		text = rest[1:]
	}
}
