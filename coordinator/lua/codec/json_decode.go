package codec

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/numeric"
)

// token is a kind of token, or an error in place of a token.
type token uint8

const (
	invalidToken token = iota
	invalidNumber
	invalidEscape
	invalidUnicode
	unfinishedString
	objectBegin
	objectEnd
	arrayBegin
	arrayEnd
	colon
	comma
	end
	// The remaining tokens have a value.
	stringToken
	numberToken
	booleanToken
	nullToken
)

// tokenNames holds the names that error messages use.
var tokenNames = [...]string{
	invalidToken: "invalid token", invalidNumber: "invalid number", invalidEscape: "invalid escape code",
	invalidUnicode: "invalid unicode escape code", unfinishedString: "unexpected end of string",
	objectBegin: "T_OBJ_BEGIN", objectEnd: "T_OBJ_END", arrayBegin: "T_ARR_BEGIN", arrayEnd: "T_ARR_END",
	colon: "T_COLON", comma: "T_COMMA", end: "T_END",
	stringToken: "T_STRING", numberToken: "T_NUMBER", booleanToken: "T_BOOLEAN", nullToken: "T_NULL",
}

var punctuation = [256]token{'{': objectBegin, '}': objectEnd, '[': arrayBegin, ']': arrayEnd, ':': colon, ',': comma}

// unescaped holds the meaning of each letter that can follow a backslash, except for 'u'.
var unescaped = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 't': '\t', 'n': '\n', 'f': '\f', 'r': '\r'}

// jsonReader decodes one JSON text. It keeps unfinished tables on the stack, so that they count toward the memory
// limit.
type jsonReader struct {
	*JSONSettings
	s     *lua.State
	src   string
	pos   int
	depth int

	token token
	at    int // the index of the token's first byte, or of the error
	value lua.Value
}

func (c *JSONSettings) decode(s *lua.State) int {
	if s.Top() != 1 {
		s.FailArgument(1, "expected 1 argument")
	}
	r := jsonReader{JSONSettings: c, s: s, src: s.CheckString(1)}
	if len(r.src) >= 2 && (r.src[0] == 0 || r.src[1] == 0) {
		s.Fail(1, "JSON parser does not support UTF-16 or UTF-32")
	}
	r.next()
	s.Push(r.read())
	r.next()
	r.expect(end, "the end")
	return 1
}

func (r *jsonReader) expect(t token, description string) {
	if r.token != t {
		r.failExpected(description)
	}
}

func (r *jsonReader) failExpected(description string) {
	r.s.Fail(1, fmt.Sprintf("Expected %s but found %s at character %d", description, tokenNames[r.token], r.at+1))
}

// peek returns the byte at an offset from the current position, or 0 past the end.
func (r *jsonReader) peek(offset int) byte {
	if i := r.pos + offset; i < len(r.src) {
		return r.src[i]
	}
	return 0
}

// next reads a token.
func (r *jsonReader) next() {
	start, c := r.pos, r.peek(0)
	for ; c == ' ' || c == '\t' || c == '\n' || c == '\r'; c = r.peek(0) {
		r.pos++
	}
	switch r.at, r.token = r.pos, punctuation[c]; {
	case r.token != invalidToken:
		r.pos++
	case c == '"':
		r.readString()
	case c == 0:
		r.token = end
	case c == '-' || isDigit(c):
		r.readNumber()
	case r.acceptWord("true", booleanToken, lua.Bool(true)):
	case r.acceptWord("false", booleanToken, lua.Bool(false)):
	case r.acceptWord("null", nullToken, lua.Null):
	case strings.IndexByte("iInN+", c) >= 0 && r.decodeInvalid == on && r.atInvalidNumber():
		r.readNumber()
	}
	r.s.Work(2 + (r.pos-start)/4)
}

func (r *jsonReader) acceptWord(word string, t token, v lua.Value) bool {
	if !strings.HasPrefix(r.src[r.pos:], word) {
		return false
	}
	r.token, r.value, r.pos = t, v, r.pos+len(word)
	return true
}

// atInvalidNumber reports whether the input continues with a number that C accepts but JSON does not.
func (r *jsonReader) atInvalidNumber() bool {
	i := 0
	if r.peek(0) == '-' {
		i++
	}
	if r.peek(i) == '0' {
		return r.peek(i+1)|0x20 == 'x' || isDigit(r.peek(i+1))
	}
	word := r.src[r.pos+i : min(r.pos+i+3, len(r.src))]
	return r.peek(0) == '+' || strings.EqualFold(word, "inf") || strings.EqualFold(word, "nan")
}

func (r *jsonReader) readNumber() {
	f, n := numeric.ParsePrefix(r.src[r.pos:])
	if n == 0 || r.decodeInvalid == off && r.atInvalidNumber() {
		r.token = invalidNumber
		return
	}
	r.s.Work(numeric.ParseCost(r.src[r.pos : r.pos+n]))
	r.token, r.value, r.pos = numberToken, lua.Number(f), r.pos+n
}

func (r *jsonReader) readString() {
	r.pos++
	plain := r.readPlain()
	if r.peek(0) == '"' {
		r.token, r.value, r.pos = stringToken, r.s.NewString(plain), r.pos+1
		return
	}
	out := r.s.NewBuffer()
	for out.Add(plain); r.peek(0) != '"'; out.Add(r.readPlain()) {
		if failure, ok := r.readEscape(&out); !ok {
			out.Finish()
			r.token, r.at = failure, r.pos
			return
		}
	}
	r.token, r.value, r.pos = stringToken, out.Finish(), r.pos+1
}

// readPlain reads up to the next quote, backslash or zero byte.
func (r *jsonReader) readPlain() string {
	rest, n := r.src[r.pos:], 0
	for n < len(rest) && rest[n] != '"' && rest[n] != '\\' && rest[n] != 0 {
		n++
	}
	r.pos += n
	return rest[:n]
}

func (r *jsonReader) readEscape(out *lua.Buffer) (failure token, ok bool) {
	r.s.Work(2)
	switch letter := r.peek(1); {
	case r.peek(0) == 0:
		return unfinishedString, false
	case unescaped[letter] != 0:
		out.AddByte(unescaped[letter])
		r.pos += 2
		return 0, true
	case letter != 'u':
		return invalidEscape, false
	}
	const length = len(`\u0000`)
	c, n := r.codeUnit(0), length
	if utf16.IsSurrogate(c) {
		if c, n = utf16.DecodeRune(c, r.codeUnit(length)), 2*length; c == utf8.RuneError {
			c = -1
		}
	}
	if c < 0 {
		return invalidUnicode, false
	}
	out.Reserve(utf8.UTFMax)
	out.Bytes, r.pos = utf8.AppendRune(out.Bytes, c), r.pos+n
	return 0, true
}

// codeUnit returns the value of the \uXXXX escape at an offset from the current position, or -1 if there is none.
func (r *jsonReader) codeUnit(offset int) rune {
	digits, ok := strings.CutPrefix(r.src[r.pos+offset:], `\u`)
	if !ok || len(digits) < 4 {
		return -1
	}
	n, err := strconv.ParseUint(digits[:4], 16, 16)
	if err != nil {
		return -1
	}
	return rune(n)
}

// read decodes the value that starts at the current token.
func (r *jsonReader) read() lua.Value {
	if r.token >= stringToken {
		return r.value
	}
	if r.token != objectBegin && r.token != arrayBegin {
		r.failExpected("value")
	}
	if r.depth++; r.depth > min(r.decodeDepth, maxDepth) {
		r.s.Fail(1, fmt.Sprintf("Found too many nested data structures (%d) at character %d", r.depth, r.pos))
	}
	t := r.s.NewTable(0, 0)
	r.s.Push(t.Value())
	if r.token == objectBegin {
		r.readObject(t)
	} else {
		r.readArray(t)
	}
	r.depth--
	return r.s.Pop()
}

func (r *jsonReader) readObject(t *lua.Table) {
	r.next()
	if r.token == objectEnd {
		return
	}
	for {
		r.expect(stringToken, "object key string")
		key := r.value
		r.next()
		r.expect(colon, "colon")
		r.next()
		r.s.Set(t, key, r.read())
		r.next()
		if r.token == objectEnd {
			return
		}
		r.expect(comma, "comma or object end")
		r.next()
	}
}

func (r *jsonReader) readArray(t *lua.Table) {
	if r.markArrays == on {
		meta := r.s.NewTable(0, 1)
		r.s.Set(meta, arrayField, lua.Bool(true))
		meta.MakeReadOnly()
		r.s.SetMetatable(t, meta)
	}
	r.next()
	if r.token == arrayEnd {
		return
	}
	for n := 1; ; n++ {
		r.s.SetInt(t, n, r.read())
		r.next()
		if r.token == arrayEnd {
			return
		}
		r.expect(comma, "comma or array end")
		r.next()
	}
}
