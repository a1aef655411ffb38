package script

import (
	"fmt"
	"strings"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"
)

// jsonToken is a kind of token, named as in cjson's error messages.
type jsonToken string

const (
	jsonObjectBegin jsonToken = "T_OBJ_BEGIN"
	jsonObjectEnd   jsonToken = "T_OBJ_END"
	jsonArrayBegin  jsonToken = "T_ARR_BEGIN"
	jsonArrayEnd    jsonToken = "T_ARR_END"
	jsonString      jsonToken = "T_STRING"
	jsonNumber      jsonToken = "T_NUMBER"
	jsonBoolean     jsonToken = "T_BOOLEAN"
	jsonNull        jsonToken = "T_NULL"
	jsonColon       jsonToken = "T_COLON"
	jsonComma       jsonToken = "T_COMMA"
	jsonEnd         jsonToken = "T_END"
)

var jsonPunctuation = [256]jsonToken{
	'{': jsonObjectBegin, '}': jsonObjectEnd, '[': jsonArrayBegin, ']': jsonArrayEnd,
	':': jsonColon, ',': jsonComma,
}

// jsonReader decodes one JSON text. After each call to next, the kind field holds the token or an error description,
// the at field holds the index of the token's first byte, and the value field holds its Lua value.
type jsonReader struct {
	m     *vm
	L     *lua.LState
	cfg   *jsonConfig
	src   string
	pos   int
	depth int

	kind  jsonToken
	at    int
	value lua.LValue
}

func (m *vm) jsonDecode(L *lua.LState, cfg *jsonConfig) int {
	if L.GetTop() != 1 {
		m.argError(L, 1, "expected 1 argument")
	}
	s := m.checkString(L, 1)
	if len(s) >= 2 && (s[0] == 0 || s[1] == 0) {
		m.fail(L, 1, "JSON parser does not support UTF-16 or UTF-32")
	}
	r := &jsonReader{m: m, L: L, cfg: cfg, src: s}
	r.next()
	v := r.read()
	r.next()
	if r.kind != jsonEnd {
		r.failExpected("the end")
	}
	L.Push(v)
	return 1
}

func (r *jsonReader) failExpected(want string) {
	r.m.fail(r.L, 1, fmt.Sprintf("Expected %s but found %s at character %d", want, r.kind, r.at+1))
}

// peek returns the byte at an offset from the current position, or 0 past the end.
func (r *jsonReader) peek(offset int) byte {
	if i := r.pos + offset; i < len(r.src) {
		return r.src[i]
	}
	return 0
}

// setError makes the current token an error at the current position.
func (r *jsonReader) setError(text jsonToken) {
	r.kind, r.at = text, r.pos
}

func (r *jsonReader) next() {
	for c := r.peek(0); c == ' ' || c == '\t' || c == '\n' || c == '\r'; c = r.peek(0) {
		r.pos++
	}
	r.at = r.pos
	c := r.peek(0)
	if c == 0 {
		r.kind = jsonEnd
		return
	}
	if kind := jsonPunctuation[c]; kind != "" {
		r.kind = kind
		r.pos++
		return
	}
	rest := r.src[r.pos:]
	switch {
	case c == '"':
		r.readString()
	case c == '-' || isDigit(c):
		if !r.cfg.decodeInvalid && r.invalidNumber() {
			r.setError("invalid number")
			return
		}
		r.number()
	case strings.HasPrefix(rest, "true"):
		r.setToken(jsonBoolean, lua.LTrue, 4)
	case strings.HasPrefix(rest, "false"):
		r.setToken(jsonBoolean, lua.LFalse, 5)
	case strings.HasPrefix(rest, "null"):
		r.setToken(jsonNull, r.m.null, 4)
	case strings.IndexByte("iInN+", c) >= 0 && r.cfg.decodeInvalid && r.invalidNumber():
		r.number()
	default:
		r.setError("invalid token")
	}
}

func (r *jsonReader) setToken(kind jsonToken, v lua.LValue, n int) {
	r.kind, r.value = kind, v
	r.pos += n
}

// invalidNumber reports whether the input starts with a number that C accepts but JSON does not.
func (r *jsonReader) invalidNumber() bool {
	c, i := r.peek(0), 0
	if c == '+' {
		return true
	}
	if c == '-' {
		i++
		c = r.peek(i)
	}
	switch {
	case c == '0':
		return r.peek(i+1)|0x20 == 'x' || isDigit(r.peek(i+1))
	case c <= '9':
		return false
	}
	rest := strings.ToLower(r.src[min(r.pos+i, len(r.src)):min(r.pos+i+3, len(r.src))])
	return rest == "inf" || rest == "nan"
}

// number reads the longest prefix that C's strtod accepts.
func (r *jsonReader) number() {
	n := numberLen(r.src[r.pos:])
	f, ok := parseNumber(r.src[r.pos : r.pos+n])
	if n == 0 || !ok {
		r.setError("invalid number")
		return
	}
	r.setToken(jsonNumber, lua.LNumber(f), n)
}

// numberLen returns the length of the number at the start of s.
func numberLen(s string) int {
	i := 0
	if i < len(s) && (s[i] == '-' || s[i] == '+') {
		i++
	}
	lower := strings.ToLower(s[i:min(len(s), i+8)])
	for _, word := range []string{"infinity", "inf", "nan"} {
		if strings.HasPrefix(lower, word) {
			return i + len(word)
		}
	}
	digit, exponent := isDigit, byte('e')
	if strings.HasPrefix(lower, "0x") && len(lower) > 2 &&
		(isHex(lower[2]) || lower[2] == '.' && len(lower) > 3 && isHex(lower[3])) {
		digit, exponent = isHex, 'p'
		i += 2
	}
	start := i
	for i < len(s) && digit(s[i]) {
		i++
	}
	digits := i - start
	if i < len(s) && s[i] == '.' {
		i++
		for i < len(s) && digit(s[i]) {
			i, digits = i+1, digits+1
		}
	}
	if digits == 0 {
		return 0
	}
	return i + exponentLen(s[i:], exponent)
}

func exponentLen(s string, letter byte) int {
	if s == "" || s[0]|0x20 != letter {
		return 0
	}
	i := 1
	if i < len(s) && (s[i] == '-' || s[i] == '+') {
		i++
	}
	if i == len(s) || !isDigit(s[i]) {
		return 0
	}
	for i < len(s) && isDigit(s[i]) {
		i++
	}
	return i
}

var jsonEscapes = map[byte]byte{
	'"': '"', '\\': '\\', '/': '/', 'b': '\b', 't': '\t', 'n': '\n', 'f': '\f', 'r': '\r',
}

func (r *jsonReader) readString() {
	r.pos++
	if n := plainLen(r.src[r.pos:]); r.peek(n) == '"' {
		r.m.reserve(r.L, n)
		r.setToken(jsonString, lua.LString([]byte(r.src[r.pos:r.pos+n])), n+1)
		return
	}
	var out []byte
	for {
		c := r.peek(0)
		switch {
		case c == 0:
			r.setError("unexpected end of string")
			return
		case c == '"':
			r.m.reserve(r.L, len(out))
			r.setToken(jsonString, lua.LString(textOf(out)), 1)
			return
		case c != '\\':
			out = append(out, c)
			r.pos++
			continue
		}
		if r.peek(1) == 'u' {
			rune, size, ok := r.unicode()
			if !ok {
				r.setError("invalid unicode escape code")
				return
			}
			out = utf8.AppendRune(out, rune)
			r.pos += size
			continue
		}
		e, ok := jsonEscapes[r.peek(1)]
		if !ok {
			r.setError("invalid escape code")
			return
		}
		out = append(out, e)
		r.pos += 2
	}
}

// plainLen returns the length of the prefix of s that contains no quote, backslash or NUL.
func plainLen(s string) int {
	for i := range len(s) {
		if c := s[i]; c == '"' || c == '\\' || c == 0 {
			return i
		}
	}
	return len(s)
}

// unicode reads a \uXXXX escape, or two of them that form a surrogate pair.
func (r *jsonReader) unicode() (c rune, size int, ok bool) {
	c, ok = r.hex4(2)
	if !ok || c&0xF800 != 0xD800 {
		return c, 6, ok
	}
	low, ok := r.hex4(8)
	if !ok || c&0x400 != 0 || r.peek(6) != '\\' || r.peek(7) != 'u' || low&0xFC00 != 0xDC00 {
		return 0, 0, false
	}
	return ((c&0x3FF)<<10 | low&0x3FF) + 0x10000, 12, true
}

func (r *jsonReader) hex4(offset int) (n rune, ok bool) {
	for i := range 4 {
		c := r.peek(offset + i)
		switch {
		case isDigit(c):
			n = n<<4 | rune(c-'0')
		case isHex(c):
			n = n<<4 | rune((c|0x20)-'a'+10)
		default:
			return 0, false
		}
	}
	return n, true
}

// read decodes the value that starts at the current token.
func (r *jsonReader) read() lua.LValue {
	r.m.charge(r.L, sizeElement)
	r.m.chargeWork(r.L, 1)
	switch r.kind {
	case jsonString, jsonNumber, jsonBoolean, jsonNull:
		return r.value
	case jsonObjectBegin:
		r.descend()
		return r.ascend(r.object())
	case jsonArrayBegin:
		r.descend()
		return r.ascend(r.array())
	}
	r.failExpected("value")
	return lua.LNil
}

func (r *jsonReader) descend() {
	r.depth++
	if r.depth > r.cfg.decodeDepth || r.depth > maxUnpackDepth {
		r.m.fail(r.L, 1, fmt.Sprintf("Found too many nested data structures (%d) at character %d", r.depth, r.pos))
	}
	r.m.charge(r.L, sizeTable)
}

// ascend leaves the nested value v, and returns it.
func (r *jsonReader) ascend(v lua.LValue) lua.LValue {
	r.depth--
	return v
}

func (r *jsonReader) object() lua.LValue {
	t := r.m.L.CreateTable(0, 4)
	r.next()
	if r.kind == jsonObjectEnd {
		return t
	}
	for {
		if r.kind != jsonString {
			r.failExpected("object key string")
		}
		k := r.value
		r.next()
		if r.kind != jsonColon {
			r.failExpected("colon")
		}
		r.next()
		r.m.setElement(r.L, t, k, r.read())
		r.next()
		if r.kind == jsonObjectEnd {
			return t
		}
		if r.kind != jsonComma {
			r.failExpected("comma or object end")
		}
		r.next()
	}
}

func (r *jsonReader) array() lua.LValue {
	t := r.m.L.CreateTable(4, 0)
	if r.cfg.markArrays {
		t.Metatable = r.m.jsonArray
	}
	r.next()
	if r.kind == jsonArrayEnd {
		return t
	}
	for n := 1; ; n++ {
		t.RawSetInt(n, r.read())
		r.next()
		if r.kind == jsonArrayEnd {
			return t
		}
		if r.kind != jsonComma {
			r.failExpected("comma or array end")
		}
		r.next()
	}
}
