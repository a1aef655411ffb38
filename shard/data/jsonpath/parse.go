package jsonpath

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/data/jsondoc"
)

// Limits on a path, which bound the memory of its parsed form and the stack of its evaluation.
const (
	maxParts   = 100_000 // steps, conditions, and the names and indexes in lists
	maxNesting = 128     // filters and parentheses within each other
)

// SyntaxError describes text that is not a path.
type SyntaxError struct {
	// Position is the offset of the problem. As in RedisJSON, it includes the "$" or "$." that a legacy path lacks.
	Position int
	Problem  string
}

// Error begins like RedisJSON's message, which repeats the position.
func (e *SyntaxError) Error() string {
	return fmt.Sprintf("Error occurred at position %d, Error at position %[1]d: %s", e.Position, e.Problem)
}

// parser reads a path. After the first error, it only returns to its caller.
type parser struct {
	text           []byte
	pos            int
	parts, nesting int
	err            *SyntaxError
}

// IsLegacy reports whether text is meant as a legacy path.
func IsLegacy(text []byte) bool {
	return len(text) == 0 || text[0] != '$' || len(text) > 1 && text[1] != '.' && text[1] != '['
}

// Parse replaces p with the path in text. The error is a *SyntaxError. p.Legacy is set even then.
func (p *Path) Parse(text []byte) error {
	p.Reset()
	p.Legacy = IsLegacy(text)
	in, omitted := parser{text: text}, 0
	switch {
	case !p.Legacy:
		in.pos++
	case string(text) == ".":
		return nil
	case len(text) > 0 && text[0] == '.':
		omitted = len("$")
	default:
		omitted = len("$.")
		p.steps = append(p.steps, in.child())
	}
	p.steps = in.steps(p.steps)
	in.peek()
	if in.pos < len(text) {
		in.expected("'.', '[' or the end")
	}
	if in.err != nil {
		in.err.Position += omitted
		return in.err
	}
	return nil
}

func (p *parser) fail(problem string) {
	if p.err == nil {
		p.err = &SyntaxError{p.pos, problem}
	}
	p.pos = len(p.text)
}

func (p *parser) expected(what string) { p.fail("expected one of the following: " + what) }

// countPart must be called for everything that maxParts limits.
func (p *parser) countPart() {
	if p.parts++; p.parts > maxParts {
		p.fail("the path is too long")
	}
}

// peek skips spaces, and returns the next byte without reading it. It returns 0 at the end.
func (p *parser) peek() byte {
	for ; p.pos < len(p.text); p.pos++ {
		if c := p.text[p.pos]; c != ' ' {
			return c
		}
	}
	return 0
}

// accept reads a token if it comes next.
func (p *parser) accept(token string) bool {
	found := p.peek() == token[0] && len(p.text)-p.pos >= len(token) && string(p.text[p.pos:][:len(token)]) == token
	if found {
		p.pos += len(token)
	}
	return found
}

func (p *parser) require(token string) {
	if !p.accept(token) {
		p.expected("'" + token + "'")
	}
}

// steps appends as many steps as follow.
func (p *parser) steps(steps []step) []step {
	for {
		switch {
		case p.accept(".."):
			steps = append(steps, step{kind: descendants}, p.child())
		case p.accept("."), p.peek() == '[':
			steps = append(steps, p.child())
		default:
			return steps
		}
	}
}

// isNameByte reports whether c may be part of a name without quotes.
func isNameByte(c byte) bool {
	return c|0x20 >= 'a' && c|0x20 <= 'z' || isDigit(c) || strings.IndexByte("_-`~+#%$^/:", c) >= 0
}

func isDigit(c byte) bool { return c-'0' <= 9 }

// run reads the bytes that satisfy is.
func (p *parser) run(is func(byte) bool) []byte {
	start := p.pos
	for p.pos < len(p.text) && is(p.text[p.pos]) {
		p.pos++
	}
	return p.text[start:p.pos]
}

// child reads what may follow a dot.
func (p *parser) child() (s step) {
	p.countPart()
	switch {
	case isNameByte(p.peek()):
		s.name = p.run(isNameByte)
	case p.accept("*"):
		s.kind = allChildren
	case p.accept("["):
		s = p.selector()
		p.require("]")
	default:
		p.expected("<string>, '*'")
	}
	return s
}

// selector reads what is between brackets.
func (p *parser) selector() step {
	switch c := p.peek(); {
	case p.accept("*"):
		return step{kind: allChildren}
	case p.accept("?"):
		return step{kind: byFilter, filter: p.filter()}
	case isQuote(c):
		return p.names()
	case c == ':':
		return p.slice(0)
	case !p.atNumber():
		p.expected("'<number>', '<string>', '*', a range or a filter")
		return step{}
	}
	indexes := []int{p.index()}
	if p.peek() == ':' {
		return p.slice(indexes[0])
	}
	for p.accept(",") {
		p.countPart()
		indexes = append(indexes, p.index())
	}
	return step{kind: byIndexes, numbers: indexes}
}

func (p *parser) names() step {
	first := p.string()
	if p.peek() != ',' {
		return step{name: first}
	}
	names := [][]byte{first}
	for p.accept(",") {
		p.countPart()
		names = append(names, p.string())
	}
	return step{kind: byNames, names: names}
}

// slice reads a slice from its first colon on.
func (p *parser) slice(start int) step {
	end, stride := math.MaxInt, 1
	p.require(":")
	if p.atNumber() {
		end = p.index()
	}
	if p.accept(":") && isDigit(p.peek()) && p.peek() != '0' {
		stride = p.index()
	}
	return step{kind: bySlice, numbers: []int{start, end, stride}}
}

func (p *parser) atNumber() bool { return p.peek() == '-' || isDigit(p.peek()) }

// integer reads an integer without leading zeros.
func (p *parser) integer() []byte {
	p.peek()
	start := p.pos
	p.accept("-")
	if p.pos < len(p.text) && p.text[p.pos] == '0' {
		p.pos++
	} else if len(p.run(isDigit)) == 0 {
		p.expected("'<number>'")
	}
	return p.text[start:p.pos]
}

func (p *parser) index() int {
	n, _ := strconv.Atoi(string(p.integer())) // A number that is out of range yields the nearest int.
	return n
}

func isQuote(c byte) bool { return c == '"' || c == '\'' }

// string reads a quoted string, in which a backslash escapes only itself and the quote. As in RedisJSON, spaces at its
// beginning are ignored.
func (p *parser) string() (text []byte) {
	quote := p.peek()
	if !isQuote(quote) {
		p.expected("<string>")
		return nil
	}
	p.pos++
	p.peek()
	isPlain := func(c byte) bool { return c != quote && c != '\\' }
	text = p.run(isPlain)
	text = text[:len(text):len(text)]
	for p.pos+1 < len(p.text) && p.text[p.pos] == '\\' && !isPlain(p.text[p.pos+1]) {
		p.pos += 2
		text = append(text, p.text[p.pos-1])
		text = append(text, p.run(isPlain)...)
	}
	p.require(string(rune(quote)))
	return text
}

func (p *parser) filter() (f filter) {
	if p.nesting++; p.nesting > maxNesting {
		p.fail("the filter is nested too deeply")
		return nil
	}
	for more := true; more; more = p.accept("||") {
		all := []condition{p.condition()}
		for p.accept("&&") {
			all = append(all, p.condition())
		}
		f = append(f, all)
	}
	p.nesting--
	return f
}

// operators lists each comparison before any that is a prefix of it.
var operators = [...]string{"==", "!=", "<=", ">=", "<", ">", "=~"}

func (p *parser) condition() (c condition) {
	p.countPart()
	if p.accept("(") {
		c.group = p.filter()
		p.require(")")
		return c
	}
	c.left = p.operand()
	for _, operator := range operators {
		if p.accept(operator) {
			c.operator, c.right = operator, p.operand()
			break
		}
	}
	return c
}

func (p *parser) operand() operand {
	var b jsondoc.Builder
	switch c := p.peek(); {
	case c == '@' || c == '$':
		p.pos++
		var steps []step
		if isNameByte(p.peek()) || p.peek() == '*' { // The first dot may be omitted.
			steps = append(steps, p.child())
		}
		return operand{origin: c, steps: p.steps(steps)}
	case isQuote(c):
		text := p.string()
		b.String(text)
		return operand{constant: jsondoc.Root(b.Buf), isEscaped: bytes.ContainsAny(text, `\"'`)}
	case p.atNumber():
		p.number(&b)
	case p.accept("true"), p.accept("false"):
		b.Bool(c == 't')
	case p.accept("null"):
		b.Null()
	default:
		p.expected("'@', '$', '<number>', '<string>', true, false, null")
	}
	return operand{constant: jsondoc.Root(b.Buf)}
}

// number reads a number without an exponent, and appends it to b.
func (p *parser) number(b *jsondoc.Builder) {
	start := p.pos
	p.integer()
	if rest := p.text[p.pos:]; len(rest) > 1 && rest[0] == '.' && isDigit(rest[1]) {
		p.pos++
		p.run(isDigit)
	}
	text := string(p.text[start:p.pos])
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		b.Int(n)
		return
	}
	x, _ := strconv.ParseFloat(text, 64)
	b.Float(max(-math.MaxFloat64, min(x, math.MaxFloat64)))
}
