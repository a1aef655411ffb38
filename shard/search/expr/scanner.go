package expr

import (
	"math"
	"strconv"
	"strings"
)

type tokenKind uint8

const (
	endToken tokenKind = iota
	invalidToken
	literalToken
	propertyToken
	nameToken
	symbolToken // an operator, a parenthesis or a comma
)

type token struct {
	kind   tokenKind
	offset int
	text   string // as it is written
	value  Value  // of a literal
}

func (t *token) isWord() bool { return t.kind != symbolToken && t.kind != endToken }

const (
	spaces      = " \t\n\v\f\r"
	punctuation = "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~"
)

// scan returns the first token at or after an offset. A sign is always a token of its own.
func scan(source string, offset int) token {
	rest := strings.TrimLeft(source[offset:], spaces)
	t := token{offset: len(source) - len(rest)}
	switch {
	case rest == "":
	case isDigit(rest[0]):
		t.kind, t.text = literalToken, rest[:numberLength(rest)]
		x, _ := strconv.ParseFloat(t.text, 64) // A number that is out of range becomes infinite.
		t.value = Number(x)
	case rest[0] == '"' || rest[0] == '\'':
		t.scanQuoted(rest)
	case rest[0] == '@' && nameLength(rest[1:]) > 0:
		t.kind, t.text = propertyToken, rest[:1+nameLength(rest[1:])]
	case nameLength(rest) > 0:
		t.scanName(rest[:nameLength(rest)])
	case len(rest) > 1 && operators[rest[:2]] != nil:
		t.kind, t.text = symbolToken, rest[:2]
	default:
		t.kind, t.text = symbolToken, rest[:1]
	}
	return t
}

func (t *token) scanName(name string) {
	t.kind, t.text = nameToken, name
	switch name {
	case "NULL":
		t.kind, t.value = literalToken, Null()
	case "inf":
		t.kind, t.value = literalToken, Number(math.Inf(1))
	}
}

func (t *token) scanQuoted(rest string) {
	var text strings.Builder
	for i := 1; i < len(rest); i++ {
		if rest[i] == rest[0] {
			t.kind, t.text, t.value = literalToken, rest[:i+1], Text(text.String())
			return
		}
		if isEscape(rest[i:]) {
			i++
		}
		text.WriteByte(rest[i])
	}
	t.kind, t.text = invalidToken, rest
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isDelimiter(c byte) bool { return strings.IndexByte(spaces+punctuation, c) >= 0 }

func isEscape(s string) bool { return len(s) > 1 && s[0] == '\\' && isDelimiter(s[1]) }

func nameLength(s string) (n int) {
	for ; n < len(s); n++ {
		if isEscape(s[n:]) {
			n++
		} else if s[n] != '_' && isDelimiter(s[n]) {
			break
		}
	}
	return n
}

// numberLength returns the length of the number with which s begins.
func numberLength(s string) int {
	rest := skipDigits(s, "")
	rest = skipDigits(rest, ".")
	return len(s) - len(skipDigits(rest, "e", "E", "e-", "E-", "e+", "E+"))
}

// skipDigits removes one of the prefixes and the digits after it from s, if there are any.
func skipDigits(s string, prefixes ...string) string {
	for _, prefix := range prefixes {
		if rest, ok := strings.CutPrefix(s, prefix); ok && rest != "" && isDigit(rest[0]) {
			return strings.TrimLeft(rest, "0123456789")
		}
	}
	return s
}
