package query

import "strings"

// symbol is the type of a token. The symbol of a punctuation mark is its byte.
type symbol uint8

const (
	end        symbol = iota
	word              // a
	number            // -1.5
	parameter         // $a
	fieldName         // @a
	quoted            // "a b" or 'a b', in dialect 2
	pattern           // a*, *a, *a* or w'a'
	arrow             // =>
	comparison        // ==, !=, <, <=, > or >=, after the name of a field in dialect 2
	ignored           // white space, and punctuation without a meaning
)

// marks lists the punctuation marks that are tokens.
const marks = `"|(){}[]:;-~*%`

type token struct {
	symbol      symbol
	kind        Kind // of a pattern
	isParameter bool // The text is the name of a parameter.
	offset      int
	text        string // without sigils, stars and quotes, but with escapes
}

// lexer splits a query into tokens. It is a value, so a copy can look ahead.
type lexer struct {
	input   string
	dialect int
	next    int    // the offset after the current token
	token   token  // the current token
	near    string // the latest text of a token, which syntax errors quote
}

// advance returns the current token and reads the next one. The end has the offset of the last token.
func (l *lexer) advance() token {
	current := l.token
	l.token = token{symbol: end, offset: current.offset}
	for l.next < len(l.input) {
		t, size := l.scan(l.input[l.next:])
		t.offset += l.next
		l.next += size
		if t.symbol != ignored && (t.symbol != comparison || current.symbol == fieldName) {
			l.token = t
			break
		}
	}
	if l.token.symbol == comparison {
		l.token.offset = current.offset
	} else if l.token.text != "" || l.token.symbol == quoted {
		l.near = l.token.text
	}
	return current
}

// peek returns the symbol after the current one.
func (l lexer) peek() symbol {
	l.advance()
	return l.token.symbol
}

// scan returns the longest token at the start of s, and its size.
func (l *lexer) scan(s string) (token, int) {
	if t, size := l.scanWildcard(s); size > 0 {
		return t, size
	}
	if t, size := l.scanStarred(s); size > 0 {
		return t, size
	}
	switch c := s[0]; {
	case c == '@' && wordSize(s[1:]) > 0:
		size := 1 + wordSize(s[1:])
		return token{symbol: fieldName, text: s[1:size]}, size
	case strings.HasPrefix(s, "=>"):
		return token{symbol: arrow, text: s[1:min(3, len(s))]}, 2 // Redis quotes these bytes in an error.
	case l.dialect > 1 && strings.IndexByte(operatorBytes, c) >= 0:
		return scanOperator(s)
	case strings.IndexByte(marks, c) >= 0:
		return token{symbol: symbol(c)}, 1
	}
	return token{symbol: ignored}, 1
}

const operatorBytes = "=!<>"

// scanOperator scans consecutive operatorBytes and spaces, up to any arrow. It ignores them as a whole unless they are
// a comparison, so that "<>" cannot mean "<".
func scanOperator(s string) (token, int) {
	size := 1
	if strings.HasPrefix(s[1:], "=") {
		size++
	}
	for size < len(s) && strings.IndexByte(operatorBytes+" ", s[size]) >= 0 && !strings.HasPrefix(s[size:], "=>") {
		size++
	}
	switch text := strings.TrimSpace(s[:size]); text {
	case "==", "!=", "<", "<=", ">", ">=":
		return token{symbol: comparison, text: text}, size
	}
	return token{symbol: ignored}, size
}

func (l *lexer) scanWildcard(s string) (token, int) {
	if l.dialect == 1 || s[0] != 'w' {
		return token{}, 0
	}
	size := quotedSize(s[1:])
	if size <= len(`''`) {
		return token{}, 0
	}
	t := token{symbol: pattern, kind: Wildcard, offset: len("w'")}
	t.text, t.isParameter = strings.CutPrefix(s[2:size], "$")
	return t, 1 + size
}

// scanStarred scans a value together with any stars around it.
func (l *lexer) scanStarred(s string) (token, int) {
	s, leading := strings.CutPrefix(s, "*")
	t, size := l.scanValue(s)
	trailing := strings.HasPrefix(s[size:], "*")
	switch {
	case size == 0 || !leading && !trailing:
		return t, size
	case leading && trailing:
		t.kind, size = Infix, size+2
	case leading:
		t.kind, size = Suffix, size+1
	default:
		t.kind, size = Prefix, size+1
	}
	t.symbol = pattern
	return t, size
}

// scanValue scans a word, a number, a parameter or a quoted string.
func (l *lexer) scanValue(s string) (token, int) {
	letters, digits := wordSize(s), l.numberSize(s)
	switch {
	case letters > digits:
		return token{symbol: word, text: s[:letters]}, letters
	case digits > 0:
		return token{symbol: number, text: s[:digits]}, digits
	case strings.HasPrefix(s, "$") && wordSize(s[1:]) > 0:
		size := 1 + wordSize(s[1:])
		return token{symbol: parameter, isParameter: true, text: s[1:size]}, size
	case l.dialect > 1 && quotedSize(s) > 0:
		size := quotedSize(s)
		return token{symbol: quoted, text: s[1 : size-1]}, size
	}
	return token{}, 0
}

func wordSize(s string) (size int) {
	for size < len(s) {
		switch {
		case isEscape(s[size:]):
			size += 2
		case isLetter(s[size]) || s[size] == '_':
			size++
		default:
			return size
		}
	}
	return size
}

// numberSize returns the size of the decimal number or the infinity at the start of s.
func (l *lexer) numberSize(s string) int {
	signs := "+-"
	if rest := skipOne(s, signs); strings.HasPrefix(rest, "inf") || l.dialect > 1 && hasPrefixFold(rest, "inf") {
		return len(s) - len(rest) + len("inf")
	}
	if l.dialect == 1 {
		signs = "-"
	}
	rest, hasDigits := skipDigits(skipOne(s, signs))
	if fraction, ok := strings.CutPrefix(rest, "."); ok {
		after, hasFraction := skipDigits(fraction)
		if hasDigits && hasFraction || l.dialect > 1 && (hasDigits || hasFraction) {
			rest, hasDigits = after, true
		}
	}
	if !hasDigits {
		return 0
	}
	if exponent := skipOne(rest, "eE"); len(exponent) < len(rest) {
		if after, ok := skipDigits(skipOne(exponent, signs)); ok {
			rest = after
		}
	}
	return len(s) - len(rest)
}

// quotedSize returns the size of the quoted string at the start of s, including its quotes.
func quotedSize(s string) int {
	if s == "" || s[0] != '"' && s[0] != '\'' {
		return 0
	}
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case s[0]:
			return i + 1
		case '\\':
			i++
		}
	}
	return 0
}

// skipOne removes the first byte of s if it is in the set.
func skipOne(s, set string) string {
	if s != "" && strings.IndexByte(set, s[0]) >= 0 {
		return s[1:]
	}
	return s
}

func skipDigits(s string) (rest string, found bool) {
	rest = strings.TrimLeft(s, "0123456789")
	return rest, len(rest) < len(s)
}

func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix)
}

// isLetter reports whether c is an ASCII letter or digit, or is not ASCII.
func isLetter(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c >= 0x80
}

// isEscape reports whether s starts with a backslash and a punctuation mark or white space.
func isEscape(s string) bool {
	return len(s) > 1 && s[0] == '\\' && !isLetter(s[1]) && (' ' <= s[1] && s[1] <= '~' || '\t' <= s[1] && s[1] <= '\r')
}

func unescape(s string) string {
	if !strings.Contains(s, `\`) {
		return s
	}
	plain := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		if isEscape(s[i:]) {
			i++
		}
		plain = append(plain, s[i])
	}
	return string(plain)
}
