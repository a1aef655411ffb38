package jsondoc

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
)

// SyntaxError describes text that is not JSON. Its messages and positions are those of RedisJSON 8.8.
type SyntaxError struct {
	Problem      string
	Line, Column int // Column counts bytes, and is 0 before the first byte of a line
}

func (e *SyntaxError) Error() string {
	return fmt.Sprintf("%s at line %d column %d", e.Problem, e.Line, e.Column)
}

const (
	endInValue    = "EOF while parsing a value"
	endInString   = "EOF while parsing a string"
	endInArray    = "EOF while parsing a list"
	endInObject   = "EOF while parsing an object"
	invalidNumber = "invalid number"
)

// parser reads JSON text. After the first error, it only returns to its caller.
type parser struct {
	*Builder
	text   []byte
	pos    int
	floats Format
	err    *SyntaxError
}

// Parse appends the value in text, which must be valid UTF-8. Unless floats is Mixed, the numbers with which each array
// begins are rounded to that format. The error is a *SyntaxError or ErrTooLarge, and leaves b unchanged.
func (b *Builder) Parse(text []byte, floats Format) error {
	if len(text) > MaxBytes {
		return ErrTooLarge
	}
	p, start := parser{Builder: b, text: text, floats: floats}, len(b.Buf)
	p.value(0)
	if _, more := p.peek(); more {
		p.reject("trailing characters")
	}
	if p.err != nil {
		b.Buf = b.Buf[:start]
		return p.err
	}
	return nil
}

// fail reports a problem with the text that has been read.
func (p *parser) fail(problem string) {
	if p.err == nil {
		read := p.text[:min(p.pos, len(p.text))]
		lineStart := bytes.LastIndexByte(read, '\n') + 1
		p.err = &SyntaxError{problem, 1 + bytes.Count(read, []byte{'\n'}), len(read) - lineStart}
	}
	p.pos = len(p.text)
}

// reject reports a problem with the next byte.
func (p *parser) reject(problem string) {
	p.pos++
	p.fail(problem)
}

// unexpected rejects the next byte, or reports the other problem if the text has ended.
func (p *parser) unexpected(problem, atEnd string) {
	if p.pos < len(p.text) {
		p.reject(problem)
	} else {
		p.fail(atEnd)
	}
}

// peek skips white space, and returns the next byte without reading it.
func (p *parser) peek() (c byte, ok bool) {
	for ; p.pos < len(p.text); p.pos++ {
		if c = p.text[p.pos]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c, true
		}
	}
	return 0, false
}

// accept reads c if it is the next byte.
func (p *parser) accept(c byte) bool {
	found := p.pos < len(p.text) && p.text[p.pos] == c
	if found {
		p.pos++
	}
	return found
}

// value reads a value that has depth containers around it.
func (p *parser) value(depth int) {
	switch c, _ := p.peek(); {
	case c == '"':
		p.string()
	case c == '-' || isDigit(c):
		p.number()
	case (c == '[' || c == '{') && depth == MaxDepth:
		p.reject("recursion limit exceeded")
	case c == '[':
		p.array(depth + 1)
	case c == '{':
		p.object(depth + 1)
	case c == 't':
		p.word("true", tagTrue)
	case c == 'f':
		p.word("false", tagFalse)
	case c == 'n':
		p.word("null", tagNull)
	default:
		p.unexpected("expected value", endInValue)
	}
}

func (p *parser) word(word string, tag byte) {
	for i := range len(word) {
		if !p.accept(word[i]) {
			p.unexpected("expected ident", endInValue)
			return
		}
	}
	p.Buf = append(p.Buf, tag)
}

// hasChild reads the comma before the next child of a container, or else the closing byte.
func (p *parser) hasChild(count int, closing byte, atEnd string) bool {
	switch c, ok := p.peek(); {
	case c == closing:
		p.pos++
		return false
	case ok && count == 0:
		return true
	case c != ',':
		p.unexpected("expected `,` or `"+string(rune(closing))+"`", atEnd)
		return false
	}
	p.pos++
	if c, ok := p.peek(); !ok || c == closing {
		p.unexpected("trailing comma", endInValue)
	}
	return p.err == nil
}

func (p *parser) array(depth int) {
	p.pos++
	start, count, rounds := p.Begin(), 0, p.floats != Mixed
	for ; p.hasChild(count, ']', endInArray); count++ {
		element := len(p.Buf)
		p.value(depth)
		if rounds = rounds && p.err == nil && Root(p.Buf[element:]).IsNumber(); rounds {
			p.round(element)
		}
	}
	if p.err == nil {
		p.EndArray(start, count, p.floats)
	}
}

// round replaces the number that begins at start and ends Buf with a float in the format p.floats.
func (p *parser) round(start int) {
	x := p.floats.Round(Root(p.Buf[start:]).Float())
	p.Buf = p.Buf[:start]
	p.Float(x)
	if !IsFinite(x) {
		if c, _ := p.peek(); c == ']' || c == ',' {
			p.pos++
			p.peek()
		}
		p.fail("value out of range for " + p.floats.String())
	}
}

func (p *parser) object(depth int) {
	p.pos++
	start, count := p.Begin(), 0
	for ; p.hasChild(count, '}', endInObject); count++ {
		if p.text[p.pos] != '"' {
			p.reject("key must be a string")
			return
		}
		p.string()
		if c, _ := p.peek(); c != ':' {
			p.unexpected("expected `:`", endInObject)
			return
		}
		p.pos++
		p.value(depth)
	}
	if p.err == nil {
		p.endUntrustedObject(start, count)
	}
}

func isDigit(c byte) bool { return c-'0' <= 9 }

// digits reads one or more digits.
func (p *parser) digits() {
	start := p.pos
	for p.pos < len(p.text) && isDigit(p.text[p.pos]) {
		p.pos++
	}
	if p.pos == start {
		p.unexpected(invalidNumber, endInValue)
	}
}

func (p *parser) number() {
	start := p.pos
	negative := p.accept('-')
	first := p.pos
	if !p.accept('0') {
		p.digits()
	} else if p.pos < len(p.text) && isDigit(p.text[p.pos]) {
		p.reject(invalidNumber)
	}
	integer := p.text[first:p.pos]
	if p.accept('.') {
		p.digits()
	}
	if p.accept('e') || p.accept('E') {
		_ = p.accept('+') || p.accept('-')
		p.digits()
	}
	if p.err != nil || p.pos == first+len(integer) && p.integer(integer, negative) {
		return
	}
	x, err := strconv.ParseFloat(string(p.text[start:p.pos]), 64)
	if err != nil {
		p.fail("number out of range")
	}
	p.Float(x)
}

// integer appends the integer with the given digits. It returns false if that needs over 64 bits, or is -0.
func (p *parser) integer(digits []byte, negative bool) bool {
	var n uint64
	for _, c := range digits {
		digit := uint64(c - '0')
		if n > (math.MaxUint64-digit)/10 {
			return false
		}
		n = 10*n + digit
	}
	switch {
	case !negative:
		p.Uint(n)
	case n == 0 || n > -math.MinInt64:
		return false
	default:
		p.Int(int64(-n))
	}
	return true
}
