package script

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

func (m *vm) stringFunctions() library {
	return library{
		"byte":    m.strByte,
		"char":    m.strChar,
		"dump":    m.strDump,
		"find":    func(L *lua.LState) int { return m.strSearch(L, true) },
		"format":  m.strFormat,
		"gfind":   m.strGmatch,
		"gmatch":  m.strGmatch,
		"gsub":    m.strGsub,
		"len":     m.strLen,
		"lower":   func(L *lua.LState) int { return m.strMap(L, 'A', 'Z') },
		"match":   func(L *lua.LState) int { return m.strSearch(L, false) },
		"rep":     m.strRep,
		"reverse": m.strReverse,
		"sub":     m.strSub,
		"upper":   func(L *lua.LState) int { return m.strMap(L, 'a', 'z') },
	}
}

// relative converts a position that may count from the end of a string to one that counts from the start.
func relative(pos, length int) int {
	if pos < 0 {
		pos += length + 1
	}
	return max(pos, 0)
}

func (m *vm) strByte(L *lua.LState) int {
	s := m.checkString(L, 1)
	from := relative(m.optPosition(L, 2, 1), len(s))
	to := min(relative(m.optPosition(L, 3, from), len(s)), len(s))
	from = max(from, 1)
	if from > to {
		return 0
	}
	if to-from >= maxResults {
		m.fail(L, 1, "stack overflow (string slice too long)")
	}
	for i := from; i <= to; i++ {
		L.Push(lua.LNumber(s[i-1]))
	}
	return to - from + 1
}

func (m *vm) strChar(L *lua.LState) int {
	b := make([]byte, L.GetTop())
	for i := range b {
		c := m.checkInt(L, i+1)
		if c < 0 || c > 255 {
			m.argError(L, i+1, "invalid value")
		}
		b[i] = byte(c)
	}
	L.Push(lua.LString(b))
	return 1
}

// strDump returns only the Lua bytecode header. As in Redis, no script can load bytecode.
func (m *vm) strDump(L *lua.LState) int {
	if m.checkFunction(L, 1).IsG {
		m.fail(L, 1, "unable to dump given function")
	}
	L.Push(lua.LString("\x1bLuaQ\x00\x01\x04\b\x04\b\x00"))
	return 1
}

func (m *vm) strLen(L *lua.LState) int {
	L.Push(lua.LNumber(len(m.checkString(L, 1))))
	return 1
}

// strMap flips the case of every letter in the range [lo, hi].
func (m *vm) strMap(L *lua.LState, lo, hi byte) int {
	s := m.checkString(L, 1)
	m.reserve(L, len(s))
	b := []byte(s)
	for i, c := range b {
		if lo <= c && c <= hi {
			b[i] = c ^ 0x20
		}
	}
	L.Push(lua.LString(textOf(b)))
	return 1
}

func (m *vm) strRep(L *lua.LState) int {
	s, n := m.checkString(L, 1), m.checkInt(L, 2)
	if n <= 0 || s == "" {
		L.Push(lua.LString(""))
		return 1
	}
	if n > m.engine.opts.StringLimit/len(s) {
		m.terminate(errMemory)
		m.unwind(L)
	}
	m.reserve(L, n*len(s))
	L.Push(lua.LString(strings.Repeat(s, n)))
	return 1
}

func (m *vm) strReverse(L *lua.LState) int {
	s := m.checkString(L, 1)
	m.reserve(L, len(s))
	b := make([]byte, len(s))
	for i := range b {
		b[i] = s[len(s)-1-i]
	}
	L.Push(lua.LString(textOf(b)))
	return 1
}

func (m *vm) strSub(L *lua.LState) int {
	s := m.checkString(L, 1)
	from := max(relative(m.checkPosition(L, 2), len(s)), 1)
	to := min(relative(m.optPosition(L, 3, -1), len(s)), len(s))
	if from > to {
		L.Push(lua.LString(""))
		return 1
	}
	L.Push(m.slice(L, s, from-1, to))
	return 1
}

// index returns the same result as strings.Index and charges for the work. It passes only a prefix of a long needle to
// strings.Index and compares the rest itself. Otherwise, crafted input could make one uninterruptible call compare the
// whole needle at every position.
func (m *vm) index(L *lua.LState, s, needle string) int {
	prefix := needle[:min(len(needle), bytesPerWork)]
	for at := 0; ; at++ {
		i := strings.Index(s[at:], prefix)
		if i < 0 {
			m.chargeWork(L, (len(s)-at)/bytesPerWork)
			return -1
		}
		m.chargeWork(L, 1+(i+len(needle))/bytesPerWork)
		if at += i; strings.HasPrefix(s[at:], needle) {
			return at
		}
	}
}

// strSearch implements string.find and string.match.
func (m *vm) strSearch(L *lua.LState, find bool) int {
	s, pat := m.checkString(L, 1), m.checkString(L, 2)
	at := min(max(relative(m.optPosition(L, 3, 1), len(s))-1, 0), len(s))
	if find && (lua.LVAsBool(L.Get(4)) || !strings.ContainsAny(cString(pat), "^$*+?.([%-")) {
		i := m.index(L, s[at:], pat)
		if i < 0 {
			L.Push(lua.LNil)
			return 1
		}
		L.Push(lua.LNumber(at + i + 1))
		L.Push(lua.LNumber(at + i + len(pat)))
		return 2
	}
	pat = cString(pat) // In Lua 5.1 a zero byte ends a pattern.
	ms := &matcher{m: m, L: L, src: s, pat: pat}
	anchored := strings.HasPrefix(pat, "^")
	if anchored {
		ms.pat = pat[1:]
	}
	for ; at <= len(s); at++ {
		ms.level = 0
		if end := ms.match(at, 0); end >= 0 {
			if !find {
				return pushAll(L, ms.captures(at, end, true))
			}
			L.Push(lua.LNumber(at + 1))
			L.Push(lua.LNumber(end))
			return 2 + pushAll(L, ms.captures(at, end, false))
		}
		if anchored {
			break
		}
	}
	L.Push(lua.LNil)
	return 1
}

func (m *vm) strGmatch(L *lua.LState) int {
	s, pat := m.checkString(L, 1), cString(m.checkString(L, 2))
	at := 0
	iterator := L.NewFunction(func(L *lua.LState) int {
		ms := &matcher{m: m, L: L, src: s, pat: pat}
		for ; at <= len(s); at++ {
			ms.level = 0
			if end := ms.match(at, 0); end >= 0 {
				from := at
				at = end
				if end == from {
					at++
				}
				return pushAll(L, ms.captures(from, end, true))
			}
		}
		return 0
	})
	// The upvalues make the two strings count as live memory.
	iterator.Upvalues = []*lua.Upvalue{closedUpvalue(lua.LString(s)), closedUpvalue(L.Get(2))}
	L.Push(iterator)
	return 1
}

func (m *vm) strGsub(L *lua.LState) int {
	s, pat := m.checkString(L, 1), cString(m.checkString(L, 2))
	repl := L.Get(3)
	switch repl.(type) {
	case lua.LString, lua.LNumber, *lua.LFunction, *lua.LTable:
	default:
		m.argError(L, 3, "string/function/table expected")
	}
	limit := m.optInt(L, 4, len(s)+1)
	ms := &matcher{m: m, L: L, src: s, pat: pat}
	anchored := strings.HasPrefix(pat, "^")
	if anchored {
		ms.pat = pat[1:]
	}
	var out []byte
	at, n := 0, 0
	for n < limit {
		ms.level = 0
		end := ms.match(at, 0)
		if end >= 0 {
			n++
			out = m.replacement(ms, out, repl, at, end)
		}
		switch {
		case end > at:
			at = end
		case at < len(s):
			ms.step()
			out = append(out, s[at])
			at++
		default:
			anchored = true // The subject is exhausted, so leave the loop.
		}
		if anchored {
			break
		}
	}
	if at < len(s) {
		m.reserveGrowth(L, len(out), len(s)-at)
		out = append(out, s[at:]...)
	}
	m.reserve(L, len(out))
	L.Push(lua.LString(textOf(out)))
	L.Push(lua.LNumber(n))
	return 2
}

// replacement appends the replacement for the match src[from:to].
func (m *vm) replacement(ms *matcher, out []byte, repl lua.LValue, from, to int) []byte {
	L := ms.L
	var v lua.LValue
	switch r := repl.(type) {
	case *lua.LFunction:
		v = m.invoke(L, r, ms.captures(from, to, true)...)
	case *lua.LTable:
		v = L.GetTable(r, ms.captured(0, from, to))
	default:
		text, _ := toText(repl)
		return m.expand(ms, out, text, from, to)
	}
	if !lua.LVAsBool(v) {
		return append(out, ms.src[from:to]...)
	}
	text, ok := toText(v)
	if !ok {
		m.fail(L, 1, "invalid replacement value (a "+v.Type().String()+")")
	}
	m.reserveGrowth(L, len(out), len(text))
	return append(out, text...)
}

// reserveGrowth checks the limits and charges for adding n bytes to a buffer of the given size. The bytes are charged
// again when the buffer becomes a string.
func (m *vm) reserveGrowth(L *lua.LState, size, n int) {
	if size > m.engine.opts.StringLimit-n {
		m.terminate(errMemory)
		m.unwind(L)
	}
	m.charge(L, n)
}

// expand appends a replacement string, substituting %0 to %9.
func (m *vm) expand(ms *matcher, out []byte, text string, from, to int) []byte {
	m.reserveGrowth(ms.L, len(out), len(text))
	for i := 0; i < len(text); i++ {
		if text[i] != '%' {
			out = append(out, text[i])
			continue
		}
		i++
		switch {
		case i == len(text):
			out = append(out, 0) // Lua 5.1 copies the C string's terminator here.
		case !isDigit(text[i]):
			out = append(out, text[i])
		case text[i] == '0':
			m.reserveGrowth(ms.L, len(out), to-from)
			out = append(out, ms.src[from:to]...)
		default:
			s, _ := toText(ms.captured(int(text[i]-'1'), from, to))
			m.reserveGrowth(ms.L, len(out), len(s))
			out = append(out, s...)
		}
	}
	return out
}
