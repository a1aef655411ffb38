package regex

import (
	"bytes"
	"errors"
	"strings"
)

// SyntaxError describes why a pattern is invalid. Its text is the same as in Redis.
type SyntaxError string

func (e SyntaxError) Error() string { return "invalid regular expression: " + string(e) }

const (
	errBackreference SyntaxError = "Invalid back reference"
	errBrace         SyntaxError = "Missing '}'"
	errBracket       SyntaxError = "Missing ']'"
	errClass         SyntaxError = "Unknown character class name"
	errCollation     SyntaxError = "Unknown collating element"
	errCount         SyntaxError = "Invalid contents of {}"
	errEscape        SyntaxError = "Trailing backslash"
	errLargeCount    SyntaxError = "Maximum repetition in {} larger than 255"
	errOption        SyntaxError = "Invalid regexp"
	errParenthesis   SyntaxError = "Missing ')'"
	errRange         SyntaxError = "Invalid character range"
	errRepetition    SyntaxError = "Invalid use of repetition operators"
)

// ErrBackreference means that a pattern is valid, but refers to the text that a group has matched.
var ErrBackreference = errors.New("regular expression backreferences are not supported")

// maxCount is the largest number that may appear in {m,n}, and unbounded stands for an omitted maximum.
const (
	maxCount  = 255
	unbounded = -1
)

// op is the kind of an expression or of an instruction.
type op uint8

const (
	opSequence op = iota // the operands in order, or the empty string if there are none
	opChoice             // any one of the operands
	opRepeat             // the operand, from min to max times
	opByte               // one byte of a set
	opAccept             // the end of the pattern; used only for instructions
	// The remaining ops are assertions, which consume nothing.
	opStart
	opEnd
	opBoundary
	opNoBoundary
	opWordStart
	opWordEnd
)

var escapedAssertions = map[byte]op{'b': opBoundary, 'B': opNoBoundary, '<': opWordStart, '>': opWordEnd}

// expr is a node of a syntax tree. The zero value matches the empty string.
type expr struct {
	op       op
	set      byteSet
	operands []expr
	min, max int
}

// options are the settings that a group can change.
type options struct{ nocase, dotExcludesNewline bool }

// parser is a recursive descent parser. After the first error, it behaves as if the pattern had ended.
type parser struct {
	rest []byte
	options
	depth   int // number of open groups
	groups  int // number of capturing groups
	backref int // the highest group to which the pattern refers, or -1
	err     error
}

func parse(pattern []byte, nocase bool) (expr, error) {
	p := parser{rest: pattern, options: options{nocase: nocase}, backref: -1}
	switch e := p.choice(); {
	case p.err != nil:
		return e, p.err
	case p.backref > p.groups:
		return e, errBackreference
	case p.backref >= 0:
		return e, ErrBackreference
	default:
		return e, nil
	}
}

func (p *parser) fail(err SyntaxError) expr {
	p.rest = nil
	if p.err == nil {
		p.err = err
	}
	return expr{}
}

// at reports whether the next byte is one of the given ones.
func (p *parser) at(anyOf string) bool {
	return len(p.rest) > 0 && strings.IndexByte(anyOf, p.rest[0]) >= 0
}

// accept consumes prefix if it comes next.
func (p *parser) accept(prefix string) (found bool) {
	p.rest, found = bytes.CutPrefix(p.rest, []byte(prefix))
	return found
}

func (p *parser) next() byte {
	b := p.rest[0]
	p.rest = p.rest[1:]
	return b
}

// number consumes up to maxDigits digits in the given base. It returns -1 if there are none. The result saturates,
// because no valid number exceeds a byte.
func (p *parser) number(base, maxDigits int) int {
	const saturated = 1 << 16
	n := -1
	for ; maxDigits > 0 && len(p.rest) > 0; maxDigits-- {
		digit := strings.IndexByte("0123456789abcdefABCDEF", p.rest[0])
		if digit >= 16 {
			digit -= len("abcdef")
		}
		if digit < 0 || digit >= base {
			break
		}
		p.next()
		n = min(max(n, 0)*base+digit, saturated)
	}
	return n
}

func (p *parser) choice() expr {
	operands := []expr{p.sequence()}
	for p.accept("|") {
		operands = append(operands, p.sequence())
	}
	return expr{op: opChoice, operands: operands}
}

func (p *parser) sequence() (e expr) {
	for len(p.rest) > 0 && !p.at("|") && (p.depth == 0 || !p.at(")")) {
		operand := p.atom()
		for p.at("*+?{") {
			operand = p.repetition(operand)
		}
		e.operands = append(e.operands, operand)
	}
	return e
}

func (p *parser) repetition(operand expr) expr {
	e := expr{op: opRepeat, operands: []expr{operand}, max: unbounded}
	switch p.next() {
	case '+':
		e.min = 1
	case '?':
		e.max = 1
	case '{':
		e.min, e.max = p.counts()
	}
	if !p.accept("?") && p.at("*+") {
		return p.fail(errRepetition)
	}
	return e
}

// counts parses the rest of {m}, {m,}, {,n} or {m,n}.
func (p *parser) counts() (lo, hi int) {
	empty := p.at("}")
	lo = p.number(10, len(p.rest))
	if hi = lo; p.accept(",") {
		hi = p.number(10, len(p.rest))
	}
	switch {
	case empty || hi != unbounded && lo > hi:
		p.fail(errCount)
	case max(lo, hi) > maxCount:
		p.fail(errLargeCount)
	case len(p.rest) == 0:
		p.fail(errBrace)
	case !p.accept("}"):
		p.fail(errCount)
	}
	return max(lo, 0), hi
}

func (p *parser) atom() expr {
	if p.at("*+?{") {
		return expr{}
	}
	switch b := p.next(); b {
	case '(':
		return p.group()
	case '[':
		return p.brackets()
	case '\\':
		return p.escape()
	case '^':
		return expr{op: opStart}
	case '$':
		return expr{op: opEnd}
	case '.':
		if p.dotExcludesNewline {
			return expr{op: opByte, set: newline.complement()}
		}
		return expr{op: opByte, set: byteSet{}.complement()}
	default:
		return p.literal(b)
	}
}

func (p *parser) literal(b byte) expr {
	e := expr{op: opByte}
	e.set.addRange(b, b)
	if p.nocase {
		e.set = e.set.folded()
	}
	return e
}

// group parses what follows an opening parenthesis.
func (p *parser) group() expr {
	if !p.accept("?") {
		p.groups++
		return p.groupBody()
	}
	defer func(outer options) { p.options = outer }(p.options)
	for enable := true; len(p.rest) > 0; {
		switch p.next() {
		case 'i':
			p.nocase = enable
		case 'n':
			p.dotExcludesNewline = enable
		case 'r', 'U': // These options change which text matches, but not whether any does.
		case '-':
			enable = false
		case ':':
			return p.groupBody()
		case '#':
			var closed bool
			if _, p.rest, closed = bytes.Cut(p.rest, []byte(")")); closed {
				return p.choice()
			}
		case ')': // The options apply up to the end of the enclosing group.
			return p.choice()
		default:
			return p.fail(errOption)
		}
	}
	return p.fail(errOption)
}

func (p *parser) groupBody() expr {
	p.depth++
	e := p.choice()
	p.depth--
	if !p.accept(")") {
		return p.fail(errParenthesis)
	}
	return e
}

// escape parses what follows a backslash.
func (p *parser) escape() expr {
	if len(p.rest) == 0 {
		return p.fail(errEscape)
	}
	b := p.next()
	if set, ok := escapedSets[b]; ok {
		return expr{op: opByte, set: set}
	}
	if assertion, ok := escapedAssertions[b]; ok {
		return expr{op: assertion}
	}
	switch {
	case digits.has(b):
		p.backref = max(p.backref, int(b-'0'))
		return expr{}
	case b == 'x':
		return p.hexadecimal()
	case b == 'Q':
		return p.quoted()
	}
	return p.literal(b)
}

// hexadecimal parses what follows \x. A code that exceeds a byte is valid and matches nothing.
func (p *parser) hexadecimal() expr {
	if !p.accept("{") {
		return p.literal(byte(max(p.number(16, 2), 0)))
	}
	code := max(p.number(16, len(p.rest)), 0)
	switch {
	case !p.accept("}"):
		return p.fail(errBrace)
	case code > 0xFF:
		return expr{op: opByte}
	}
	return p.literal(byte(code))
}

// quoted parses what follows \Q.
func (p *parser) quoted() (e expr) {
	for len(p.rest) > 0 && !p.accept(`\E`) {
		e.operands = append(e.operands, p.literal(p.next()))
	}
	if p.at("*+?{") { // A repetition operator after \E has no operand.
		p.repetition(expr{})
	}
	return e
}

// brackets parses what follows an opening bracket.
func (p *parser) brackets() expr {
	e, negated := expr{op: opByte}, p.accept("^")
	for first := true; first || !p.accept("]"); first = false {
		if len(p.rest) == 0 {
			return p.fail(errBracket)
		}
		e.set = e.set.union(p.bracketItem(first))
	}
	if p.nocase {
		e.set = e.set.folded()
	}
	if negated {
		e.set = e.set.complement()
	}
	return e
}

// bracketItem parses a range, a named class or a byte.
func (p *parser) bracketItem(first bool) (set byteSet) {
	switch r := p.rest; {
	case len(r) > 2 && r[1] == '-' && r[2] != ']':
		p.rest = r[3:]
		if r[0] > r[2] {
			p.fail(errRange)
		}
		set.addRange(r[0], r[2])
	case p.accept("[.") || p.accept("[="):
		p.fail(errCollation)
	case p.accept("[:"):
		name, rest, closed := bytes.Cut(p.rest, []byte(":]"))
		var known bool
		if set, known = namedClasses[string(name)]; !known || !closed {
			return p.fail(errClass).set
		}
		p.rest = rest
	case !first && len(r) > 1 && r[0] == '-' && r[1] != ']':
		p.fail(errRange)
	default:
		p.rest = r[1:]
		set.addRange(r[0], r[0])
	}
	return set
}
