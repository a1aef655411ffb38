package expr

import (
	"strings"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
)

// MaxOperands limits the operands in an expression, and thus the depth of all recursion.
const MaxOperands = 4096

// ErrTooComplex means that an expression has more than MaxOperands operands.
const ErrTooComplex reply.Error = "ERR an expression may have at most 4096 operands" + reply.Undone

type parser struct {
	source   string
	next     token
	last     token
	word     string // the latest token that is not a symbol, which a syntax error quotes
	operands int
}

// Parse returns the syntax tree of an expression, which must be bound before it is evaluated.
func Parse(source string) (*Expr, error) {
	p := parser{source: source}
	p.advance()
	e, err := p.expression(0)
	if err == nil && p.next.kind != endToken {
		return nil, p.syntaxError()
	}
	return e, err
}

func (p *parser) advance() token {
	p.last, p.next = p.next, scan(p.source, p.next.offset+len(p.next.text))
	if p.next.isWord() {
		p.word = strings.TrimPrefix(p.next.text, "@")
	}
	return p.last
}

func (p *parser) expect(symbol string) error {
	if p.next.text != symbol {
		return p.syntaxError()
	}
	p.advance()
	return nil
}

func (p *parser) syntaxError() error {
	t := p.next
	if t.kind == endToken {
		t = p.last
	}
	return option.Errorf("Syntax error at offset %d near '%s'", t.offset, p.word)
}

// expression parses operands that are joined by operators of at least the given precedence.
func (p *parser) expression(lowest precedence) (*Expr, error) {
	left, err := p.operand()
	for err == nil {
		op := operators[p.next.text]
		if op == nil || op.precedence < lowest {
			return left, nil
		}
		p.advance()
		var right *Expr
		right, err = p.expression(min(op.precedence+1, power)) // Only powers associate to the right.
		left = &Expr{form: op.form, function: &op.function, operands: []*Expr{left, right}}
	}
	return nil, err
}

func (p *parser) operand() (*Expr, error) {
	p.operands++
	switch t := p.next; {
	case p.operands > MaxOperands:
		return nil, ErrTooComplex
	case t.kind == literalToken:
		return &Expr{form: literal, value: p.advance().value}, nil
	case t.kind == propertyToken:
		return &Expr{form: property, name: p.advance().text[1:]}, nil
	case t.kind == nameToken:
		return p.call(p.advance().text)
	case t.text == "+" || t.text == "-":
		return p.signedNumber()
	case t.text == "!":
		p.advance()
		e, err := p.expression(negation)
		return &Expr{form: call, function: &not, operands: []*Expr{e}}, err
	}
	return p.parenthesized()
}

// signedNumber parses a sign that is directly followed by a number. The language has no other unary minus.
func (p *parser) signedNumber() (*Expr, error) {
	sign := p.next
	if t := scan(p.source, sign.offset+1); t.offset != sign.offset+1 || t.value.kind != KindNumber {
		return nil, p.syntaxError()
	}
	p.advance()
	v := p.advance().value
	if sign.text == "-" {
		v.number = -v.number
	}
	return &Expr{form: literal, value: v}, nil
}

func (p *parser) parenthesized() (*Expr, error) {
	if err := p.expect("("); err != nil {
		return nil, err
	}
	e, err := p.expression(0)
	if err != nil {
		return nil, err
	}
	return e, p.expect(")")
}

func (p *parser) call(name string) (*Expr, error) {
	switch {
	case p.next.isWord():
		return nil, option.Errorf("%v: Unknown symbol '%s'", p.syntaxError(), name)
	case p.next.text != "(":
		return nil, option.Errorf("Unknown symbol '%s'", name)
	}
	p.advance()
	args, err := p.arguments()
	if err != nil {
		return nil, err
	}
	f := functions[strings.ToLower(name)]
	switch {
	case f == nil:
		return nil, option.Errorf("Unknown function name '%s'", name)
	case f.minArgs == f.maxArgs && len(args) != f.minArgs:
		return nil, option.Errorf("Function '%s' expects %d arguments, but got %d", name, f.minArgs, len(args))
	case len(args) < f.minArgs || len(args) > f.maxArgs:
		return nil, option.Errorf("Function '%s' expects between %d and %d arguments, but got %d",
			name, f.minArgs, f.maxArgs, len(args))
	case f.readsTerms:
		args = append(args, &Expr{form: property, name: TermsProperty})
	}
	return &Expr{form: f.form, function: f, operands: args}, nil
}

// arguments parses the arguments of a call, and the closing parenthesis.
func (p *parser) arguments() (args []*Expr, err error) {
	for p.next.text != ")" {
		if len(args) > 0 {
			if err := p.expect(","); err != nil {
				return nil, err
			}
		}
		arg, err := p.expression(0)
		if err != nil {
			return nil, err
		}
		args = append(args, arg)
	}
	p.advance()
	return args, nil
}
