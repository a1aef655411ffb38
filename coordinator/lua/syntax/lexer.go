package syntax

import (
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/coordinator/lua/numeric"
)

// Token kinds, spelled as in error messages. The kind of any other token is its own text.
const (
	name    = "<name>"
	number  = "<number>"
	literal = "<string>"
	eof     = "<eof>"
)

func isKeyword(word string) bool {
	switch word {
	case "and", "break", "do", "else", "elseif", "end", "false", "for", "function", "if", "in", "local", "nil", "not",
		"or", "repeat", "return", "then", "true", "until", "while":
		return true
	}
	return false
}

// token is the kind and text of a token. The text of a string includes its delimiters, but its escapes are decoded.
type token struct{ kind, text string }

// lexer holds a position in the source.
type lexer struct {
	token            // the current token
	ahead     *token // the next token, if it has been read
	rest      string
	line      int // the line on which the last token that has been read ends
	lastLine  int // the value of line when the current token became current
	tokens    int
	maxTokens int
}

// fail aborts parsing with an error. If near is not empty, the message quotes it.
func (l *lexer) fail(message, near string) {
	if near != "" {
		near, _, _ = strings.Cut(near, "\x00")
		message += " near '" + near + "'"
	}
	panic(&Error{l.line, message})
}

func isDigit(c byte) bool    { return '0' <= c && c <= '9' }
func isLetter(c byte) bool   { return c == '_' || 'a' <= c|0x20 && c|0x20 <= 'z' }
func isNewline(c byte) bool  { return c == '\n' || c == '\r' }
func isNameByte(c byte) bool { return isLetter(c) || isDigit(c) }

// at returns byte i of the remaining input, or 0 past its end.
func (l *lexer) at(i int) byte {
	if i < len(l.rest) {
		return l.rest[i]
	}
	return 0
}

// span returns the index of the first byte at or after i for which matches is false.
func (l *lexer) span(i int, matches func(byte) bool) int {
	for i < len(l.rest) && matches(l.rest[i]) {
		i++
	}
	return i
}

func (l *lexer) consume(n int) (text string) {
	text, l.rest = l.rest[:n], l.rest[n:]
	return text
}

// char consumes one byte. It returns any kind of line break as a single '\n'.
func (l *lexer) char() byte {
	c := l.consume(1)[0]
	if !isNewline(c) {
		return c
	}
	if isNewline(l.at(0)) && l.at(0) != c {
		l.consume(1)
	}
	l.line++
	return '\n'
}

// next advances to the next token.
func (l *lexer) next() {
	l.lastLine = l.line
	if l.ahead != nil {
		l.token, l.ahead = *l.ahead, nil
	} else {
		l.read()
	}
}

// peek returns the kind of the next token.
func (l *lexer) peek() string {
	current := l.token
	l.read()
	ahead := l.token
	l.token, l.ahead = current, &ahead
	return ahead.kind
}

func (l *lexer) read() {
	l.skip()
	if l.tokens++; l.tokens > l.maxTokens {
		l.fail("chunk has more than "+strconv.Itoa(l.maxTokens)+" tokens", "")
	}
	switch c := l.at(0); {
	case l.rest == "":
		l.kind, l.text = eof, eof
	case isLetter(c):
		if l.kind, l.text = name, l.consume(l.span(0, isNameByte)); isKeyword(l.text) {
			l.kind = l.text
		}
	case isDigit(c), c == '.' && isDigit(l.at(1)):
		l.kind, l.text = number, l.number()
	case c == '"', c == '\'':
		l.kind, l.text = literal, l.quoted()
	case l.bracket() > 0:
		l.kind, l.text = literal, l.long("string")
	case c == '[' && l.at(1) == '=':
		l.fail("invalid long string delimiter", l.rest[:l.equals()])
	default:
		l.text = l.symbol()
		l.kind = l.text
	}
}

// skip skips white space and comments.
func (l *lexer) skip() {
	for {
		switch c := l.at(0); {
		case c == ' ', '\t' <= c && c <= '\r':
			l.char()
		case c != '-' || l.at(1) != '-':
			return
		default:
			l.consume(2)
			if l.bracket() > 0 {
				l.long("comment")
			} else {
				l.consume(l.span(0, func(c byte) bool { return !isNewline(c) }))
			}
		}
	}
}

func (l *lexer) symbol() string {
	for _, s := range [...]string{"...", "..", "==", "~=", "<=", ">="} {
		if strings.HasPrefix(l.rest, s) {
			return l.consume(len(s))
		}
	}
	switch s := l.consume(1); {
	case s[0] == 0:
		return ""
	case s[0] < ' ', s[0] == 0x7f:
		return "char(" + strconv.Itoa(int(s[0])) + ")"
	default:
		return s
	}
}

func (l *lexer) number() string {
	i := l.span(0, func(c byte) bool { return isDigit(c) || c == '.' })
	if l.at(i)|0x20 == 'e' && (l.at(i+1) == '+' || l.at(i+1) == '-') {
		i += 2
	}
	text := l.consume(l.span(i, isNameByte))
	if _, ok := numeric.Parse(text); !ok {
		l.fail("malformed number", text)
	}
	return text
}

// quoted consumes a quoted string and returns it with its quotes and with escapes decoded.
func (l *lexer) quoted() string {
	text := []byte{l.char()}
	for {
		switch c := l.at(0); {
		case l.rest == "", l.rest == `\`:
			l.fail("unfinished string", eof)
		case isNewline(c):
			l.fail("unfinished string", string(text))
		case c == text[0]:
			return string(append(text, l.char()))
		case c != '\\':
			text = append(text, l.char())
		case isDigit(l.at(1)):
			n, _ := strconv.Atoi(l.consume(min(l.span(1, isDigit), len(`\255`)))[1:])
			if n > 0xff {
				l.fail("escape sequence too large", string(text))
			}
			text = append(text, byte(n))
		default:
			l.consume(1)
			c = l.char()
			if i := strings.IndexByte("abfnrtv", c); i >= 0 {
				c = "\a\b\f\n\r\t\v"[i]
			}
			text = append(text, c)
		}
	}
}

// equals returns the index just past the run of '=' that starts at index 1.
func (l *lexer) equals() int { return l.span(1, func(c byte) bool { return c == '=' }) }

// bracket returns the length of the opening long bracket at the current position, or 0 if there is none.
func (l *lexer) bracket() int {
	if l.at(0) != '[' || l.at(l.equals()) != '[' {
		return 0
	}
	return l.equals() + 1
}

// long consumes a long string or comment and returns it with its brackets.
func (l *lexer) long(kind string) string {
	text := []byte(l.consume(l.bracket()))
	end := strings.ReplaceAll(string(text), "[", "]")
	if isNewline(l.at(0)) {
		l.char()
	}
	// Search once, because testing for a very long bracket at every position would take quadratic time.
	remaining := strings.Index(l.rest, end)
	if remaining >= 0 {
		text, remaining = slices.Grow(text, remaining+len(end)), len(l.rest)-remaining
	}
	for len(l.rest) != remaining {
		if l.rest == "" {
			l.fail("unfinished long "+kind, eof)
		}
		text = append(text, l.char())
	}
	return string(text) + l.consume(len(end))
}

// unquote removes the delimiters from the text of a string.
func unquote(text string) string {
	n := 1
	if text[0] == '[' {
		n = 2 + strings.IndexByte(text[1:], '[')
	}
	return text[n : len(text)-n]
}
