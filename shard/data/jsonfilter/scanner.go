package jsonfilter

import "strings"

const spaces = " \t\n\v\f\r"

// scanner holds the unread part of an expression or a JSON text.
type scanner struct{ rest []byte }

// peek returns the next byte, or 0 at the end.
func (s *scanner) peek() byte {
	if len(s.rest) == 0 {
		return 0
	}
	return s.rest[0]
}

// next consumes and returns n bytes.
func (s *scanner) next(n int) []byte {
	taken := s.rest[:n]
	s.rest = s.rest[n:]
	return taken
}

// span consumes and returns the bytes up to the first one that is not in the class.
func (s *scanner) span(class func(byte) bool) []byte {
	n := 0
	for n < len(s.rest) && class(s.rest[n]) {
		n++
	}
	return s.next(n)
}

// skip consumes a token if it comes next, and reports whether it did.
func (s *scanner) skip(token string) bool {
	found := len(s.rest) >= len(token) && string(s.rest[:len(token)]) == token
	if found {
		s.next(len(token))
	}
	return found
}

func (s *scanner) skipSpaces() { s.span(isSpace) }

// punctuation is like skip, and also consumes the spaces around the token.
func (s *scanner) punctuation(token string) bool {
	s.skipSpaces()
	found := s.skip(token)
	s.skipSpaces()
	return found
}

// quoted consumes a string that ends with the byte with which it starts, and returns the bytes in between. If the
// string does not end, quoted consumes nothing.
func (s *scanner) quoted() (content []byte, ok bool) {
	for i := 1; i < len(s.rest); i++ {
		switch s.rest[i] {
		case '\\':
			i++
		case s.rest[0]:
			return s.next(i + 1)[1:i], true
		}
	}
	return nil, false
}

func isSpace(b byte) bool  { return b == ' ' || '\t' <= b && b <= '\r' }
func isDigit(b byte) bool  { return '0' <= b && b <= '9' }
func isLetter(b byte) bool { return 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' }

func inSelector(b byte) bool { return isLetter(b) || isDigit(b) || b == '_' || b == '-' }

func inJSONNumber(b byte) bool {
	return isDigit(b) || b == '.' || b == '-' || b == '+' || b == 'e' || b == 'E'
}

// inWord reports whether a byte belongs to an unknown word or operator. A syntax error points behind that word.
func inWord(b byte) bool { return isLetter(b) || strings.IndexByte("+-*/%!()<>=|&", b) >= 0 }
