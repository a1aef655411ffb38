package jsonfilter

import "bytes"

// SyntaxError is the error for an invalid expression.
type SyntaxError struct {
	// Near is the rest of the expression from the invalid token on. If nothing is left, or if only the order of the
	// tokens is wrong, it is the whole expression.
	Near []byte
}

func (e *SyntaxError) Error() string {
	return "syntax error in FILTER expression near: " + string(e.Near)
}

// MaxExpressionBytes limits the length of an expression, because a compiled one takes up to 80 times as much memory.
const MaxExpressionBytes = 1 << 20

// instruction is one step of a program for a stack machine. It applies an operator, or pushes an operand.
type instruction struct {
	operator *operator
	operand  *value
}

// compiler translates an expression to postfix order with the shunting-yard algorithm, which needs no recursion.
type compiler struct {
	scanner
	*Filter
	waiting      []*operator // the operators whose right operand is incomplete, and the open parentheses
	afterOperand bool        // the last token has completed an operand
	misordered   bool
}

// Compile compiles an expression, which it does not retain. The error is ErrTooComplex or a *SyntaxError.
func Compile(expression []byte) (*Filter, error) {
	if len(expression) > MaxExpressionBytes {
		return nil, ErrTooComplex
	}
	c := compiler{scanner: scanner{bytes.Clone(expression)}, Filter: &Filter{members: map[string]*value{}}}
	for c.skipSpaces(); len(c.rest) > 0; c.skipSpaces() {
		if !c.token() {
			if len(c.rest) == 0 {
				return nil, &SyntaxError{expression}
			}
			return nil, &SyntaxError{c.rest}
		}
	}
	c.reduce(disjunction)
	if c.misordered || !c.afterOperand || len(c.waiting) > 0 {
		return nil, &SyntaxError{expression}
	}
	return c.Filter, nil
}

// token compiles the next token and reports whether it is valid.
func (c *compiler) token() bool {
	switch {
	case c.skip("."):
		c.addOperand(c.selector(string(c.span(inSelector))))
	case c.skip("null"):
		c.addOperand(&value{kind: null})
	case c.skip("("):
		c.expectOperand()
		c.waiting = append(c.waiting, parenthesis)
	case c.skip(")"):
		c.closeParenthesis()
	case c.peek() == '[':
		v, ok := c.list()
		c.addOperand(&v)
		return ok
	case c.atLiteral() && (c.peek() != '-' || !c.afterOperand):
		v, ok := c.literal()
		c.addOperand(&v)
		return ok
	default:
		return c.operator()
	}
	return true
}

// selector returns the place in which Match stores the member with the given name.
func (c *compiler) selector(name string) *value {
	if c.members[name] == nil {
		c.members[name] = &value{}
		c.selected = append(c.selected, c.members[name])
	}
	return c.members[name]
}

func (c *compiler) expectOperand() { c.misordered = c.misordered || c.afterOperand }

func (c *compiler) addOperand(v *value) {
	c.expectOperand()
	c.program, c.afterOperand = append(c.program, instruction{operand: v}), true
}

func (c *compiler) operator() bool {
	for _, known := range operators {
		if c.skip(known.spelling) {
			c.addOperator(known.operator)
			return true
		}
	}
	c.span(inWord)
	return false
}

func (c *compiler) addOperator(op *operator) {
	c.misordered = c.misordered || c.afterOperand == (op == not)
	if op == not || op == raise {
		c.reduce(op.precedence + 1) // These operators group from the right.
	} else {
		c.reduce(op.precedence)
	}
	c.waiting, c.afterOperand = append(c.waiting, op), false
}

// reduce emits the waiting operators that have at least the given precedence.
func (c *compiler) reduce(precedence int) {
	for last := len(c.waiting) - 1; last >= 0 && c.waiting[last].precedence >= precedence; last-- {
		c.program, c.waiting = append(c.program, instruction{operator: c.waiting[last]}), c.waiting[:last]
	}
}

func (c *compiler) closeParenthesis() {
	c.reduce(disjunction)
	if len(c.waiting) == 0 || !c.afterOperand {
		c.misordered = true
		return
	}
	c.waiting = c.waiting[:len(c.waiting)-1]
}

func (c *compiler) atLiteral() bool {
	b := c.peek()
	return b == '"' || b == '\'' || isDigit(b) || b == '-' && len(c.rest) > 1 && isDigit(c.rest[1])
}

// literal reads a string or a number. If that is invalid, it consumes nothing.
func (c *compiler) literal() (v value, ok bool) {
	if b := c.peek(); b == '"' || b == '\'' {
		content, ok := c.quoted()
		return value{kind: text, text: content}, ok
	}
	n := 1
	for n < len(c.rest) && inJSONNumber(c.rest[n]) && (!isSign(c.rest[n]) || isExponent(c.rest[n-1])) {
		n++
	}
	if v.number, ok = parseNumber(c.rest[:n]); ok {
		v.kind = number
		c.next(n)
	}
	return v, ok
}

func isSign(b byte) bool     { return b == '+' || b == '-' }
func isExponent(b byte) bool { return b == 'e' || b == 'E' }

// list reads a list of literals, which may end with a comma.
func (c *compiler) list() (v value, ok bool) {
	v.kind = list
	for c.punctuation("["); !c.skip("]"); {
		if !c.atLiteral() {
			return v, false
		}
		element, ok := c.literal()
		v.elements = append(v.elements, element)
		if !ok || !c.punctuation(",") && c.peek() != ']' {
			return v, false
		}
	}
	return v, true
}
