package query

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/schema"
)

// These limits bound the time and the memory of parsing, which cannot be interrupted.
const (
	// MaxBytes limits the size of a query, in which a parameter other than a vector counts each time that it is used.
	MaxBytes = 1 << 20
	// MaxNodes limits the number of clauses, words and tags in a query.
	MaxNodes = 1 << 16
	// MaxDepth limits the nesting of clauses.
	MaxDepth = 256
	// MaxFuzzyBytes limits the size of a fuzzy term, because matching takes quadratic time.
	MaxFuzzyBytes = 256
	// MaxVectors limits the number of vector clauses.
	MaxVectors = 64
)

// parser is a precedence-climbing parser. After its first error it sees only the end of the input, so its methods need
// not check for errors, and always return a node.
type parser struct {
	lexer
	def     *schema.Index
	options Options
	err     error
	// invalid is the first error that is not one of syntax. Redis reports those only for a well-formed query.
	invalid             error
	bytes, nodes, depth int
	shapes, vertices    int
	inField             bool // The parser is within the operand of a text field's name.
	vectors             []*vectorClause
}

// Parse parses a query for an index. The text of an error is the reply to the client. The result refers to the vectors
// in the options.
func Parse(def *schema.Index, input string, options Options) (*Query, error) {
	p := parser{lexer: lexer{input: input, dialect: min(options.Dialect, 2)}, def: def, options: options}
	p.countBytes(len(input))
	p.advance()
	q := &Query{Root: p.root()}
	if p.dialect > 1 && p.accept(arrow) {
		q.KNN = p.knn(q.Root.Kind != Everything)
	}
	p.expect(end)
	if p.err != nil {
		return nil, p.err
	}
	q.Yields = p.finishVectors()
	p.checkTerms(q.Root, nil)
	if p.invalid != nil {
		return nil, p.invalid
	}
	return q, nil
}

// fail ends the parsing with an error.
func (p *parser) fail(format string, args ...any) {
	if p.err == nil {
		p.err = option.Errorf(format, args...)
	}
	p.next, p.token = len(p.input), token{symbol: end}
}

// reject records an error that a later syntax error takes precedence over.
func (p *parser) reject(format string, args ...any) {
	if p.invalid == nil {
		p.invalid = option.Errorf(format, args...)
	}
}

func (p *parser) failAt(t token, problem string) {
	p.fail("%s at offset %d near %s", problem, t.offset, t.text)
}

func (p *parser) syntaxError() { p.failAt(token{offset: p.token.offset, text: p.near}, "Syntax error") }

func (p *parser) at(symbols ...symbol) bool { return slices.Contains(symbols, p.token.symbol) }

func (p *parser) atKeyword(keyword string) bool {
	return p.dialect > 1 && p.at(word) && strings.EqualFold(p.token.text, keyword)
}

// accept consumes the current token if it has the symbol.
func (p *parser) accept(s symbol) bool {
	found := p.at(s)
	if found {
		p.advance()
	}
	return found
}

// expect consumes a token, which must have one of the symbols.
func (p *parser) expect(symbols ...symbol) token {
	if !p.at(symbols...) {
		p.syntaxError()
	}
	return p.advance()
}

// operand is like expect, but dialect 2 also allows a parameter.
func (p *parser) operand(symbols ...symbol) token {
	if p.dialect > 1 && p.at(parameter) {
		return p.advance()
	}
	return p.expect(symbols...)
}

// value returns the text of a token without escapes, or the value of its parameter.
func (p *parser) value(t token) string {
	if !t.isParameter {
		return unescape(t.text)
	}
	value := p.parameter(t.text)
	p.countBytes(len(value))
	if p.err != nil {
		return ""
	}
	return string(value)
}

func (p *parser) parameter(name string) []byte {
	value, ok := p.options.Params[name]
	if !ok {
		p.reject("No such parameter `%s`", name)
	}
	return value
}

func (p *parser) countBytes(n int) {
	p.bytes += n
	if p.bytes > MaxBytes {
		p.fail("ERR the query is longer than %d bytes", MaxBytes)
	}
}

func (p *parser) node(kind Kind, children ...*Node) *Node {
	p.nodes++
	if p.nodes > MaxNodes {
		p.fail("ERR the query has more than %d clauses", MaxNodes)
	}
	return NewNode(kind, children...)
}

// root parses what precedes a KNN clause.
func (p *parser) root() *Node {
	if p.at(end) {
		return p.node(Nothing)
	}
	ahead, parentheses := p.lexer, 0
	for ; ahead.token.symbol == '(' && p.dialect > 1; parentheses++ {
		ahead.advance()
	}
	if ahead.token.symbol != '*' {
		return orNothing(p.expression(loosest))
	}
	p.lexer = ahead
	p.advance()
	for range parentheses {
		p.expect(')')
	}
	return p.node(Everything)
}

// omitted is the kind of a clause that has only stop words, or filters by an unknown field in dialect 1. The clause
// around it leaves it out.
const omitted Kind = 255

func orNothing(n *Node) *Node {
	if n.Kind == omitted {
		n.Kind = Nothing
	}
	return n
}

// precedence tells how tightly an operator binds. An operand extends over the operators with a higher precedence than
// that of its own operator.
type precedence uint8

const loosest precedence = 0

// grammar has the precedences of a dialect.
type grammar struct {
	// These are the precedences of the operators.
	and, or, not, optional, field precedence
	// next has the precedence of each token that can continue an expression. An intersection has no token of its own,
	// so its precedence depends on how its second operand starts.
	next [128]precedence
}

var grammars = [...]grammar{
	1: {optional: 1, not: 2, field: 3, and: 3, or: 4, next: [128]precedence{
		'~': 1, '"': 2, '-': 2, number: 3, word: 3, pattern: 3, '%': 3, '(': 3, fieldName: 3, '|': 4, arrow: 5,
	}},
	2: {or: 1, not: 2, optional: 2, field: 2, and: 3, next: [128]precedence{
		'|': 1, '~': 2, '-': 2, '(': 2, '"': 2, word: 2, quoted: 2, fieldName: 2,
		parameter: 3, '%': 3, number: 3, pattern: 3, arrow: 4,
	}},
}

const tooDeep = "Parser stack overflow. Try moving nested parentheses more to the left"

// expression parses the operand of an operator with the given precedence.
func (p *parser) expression(outer precedence) *Node {
	p.depth++
	defer func() { p.depth-- }()
	if p.depth > MaxDepth {
		p.fail(tooDeep)
	}
	g := &grammars[p.dialect]
	n := p.unary(g)
	for g.next[p.token.symbol] > outer {
		switch p.token.symbol {
		case arrow:
			isWholeFilter := p.depth == 1 || p.depth == 2 && p.inField
			if p.dialect > 1 && isWholeFilter && p.peek() == '[' {
				return n
			}
			p.advance()
			p.attributes(func(name, value string) { p.setAttribute(n, name, value) })
		case '|':
			p.advance()
			n = p.join(Union, n, p.expression(g.or))
		default:
			n = p.join(Intersection, n, p.expression(g.and))
		}
	}
	return n
}

// join returns the intersection or the union of two clauses.
func (p *parser) join(kind Kind, left, right *Node) *Node {
	switch {
	case left.Kind == omitted:
		return right
	case right.Kind == omitted:
		return left
	case left.isPlain(kind):
		left.Children = append(left.Children, right)
		return left
	case right.isPlain(kind) && p.dialect > 1:
		right.Children = slices.Insert(right.Children, 0, left)
		return right
	}
	return p.node(kind, left, right)
}

// isPlain reports whether the node has the kind, and no attributes or fields of its own.
func (n *Node) isPlain(kind Kind) bool {
	return n.Kind == kind && n.TextFields == nil && n.Weight == 1 && n.Slop == AnySlop && !n.InOrder
}

func (p *parser) unary(g *grammar) *Node {
	switch {
	case p.at('('):
		p.advance()
		n := p.expression(loosest)
		p.expect(')')
		return n
	case p.at('-'):
		return p.prefixed(Not, g.not)
	case p.at('~'):
		return p.prefixed(Optional, g.optional)
	case p.inField && p.dialect > 1:
		return p.words()
	case p.at(fieldName):
		return p.fieldClause()
	case p.atKeyword("ismissing") && p.peek() == '(':
		return p.missing()
	}
	return p.words()
}

func (p *parser) prefixed(kind Kind, level precedence) *Node {
	p.advance()
	operand := p.expression(level)
	if operand.Kind == omitted {
		return operand
	}
	return p.node(kind, operand)
}

// checkTerms rejects a search for the empty string or for a sound in fields that do not index it.
func (p *parser) checkTerms(n *Node, fields []int) {
	if n.Kind == Tags {
		fields = []int{n.Field}
	} else if n.TextFields != nil {
		fields = n.TextFields
	}
	p.checkPhonetic(n, fields)
	indexesEmpty := func(field int) bool { return p.def.Fields[field].IndexEmpty }
	if n.Kind == Term && n.Text == "" && len(fields) > 0 && !slices.ContainsFunc(fields, indexesEmpty) {
		p.reject("Use `INDEXEMPTY` in field creation in order to index and query for empty strings")
	}
	for _, child := range n.Children {
		p.checkTerms(child, fields)
	}
}
