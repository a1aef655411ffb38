package syntax

import (
	"math"

	"github.com/troupedb/troupe/coordinator/lua/numeric"
)

// priority returns how tightly a binary operator binds on each side, or zeros if the token is not one.
func priority(operator string) (left, right int) {
	switch operator {
	case "or":
		return 1, 1
	case "and":
		return 2, 2
	case "<", ">", "<=", ">=", "~=", "==":
		return 3, 3
	case "..":
		return 5, 4
	case "+", "-":
		return 6, 6
	case "*", "/", "%":
		return 7, 7
	case "^":
		return 10, 9
	}
	return 0, 0
}

const unaryPriority = 8

// settle moves a variable or an index to the line of the last token. Lua emits the instruction that reads one only when
// it knows where the value goes, which may be after it has read the next token.
func (p *parser) settle(e Expr) {
	if e != p.unsettled {
		return
	}
	switch e := e.(type) {
	case *Name:
		e.Line = p.lastLine
	case *Index:
		e.Line = p.lastLine
	}
	p.unsettled = nil
}

func (p *parser) expressions() (list []Expr) {
	for list = append(list, p.expression(0)); p.accept(","); list = append(list, p.expression(0)) {
		p.settle(list[len(list)-1])
	}
	return list
}

// expression parses an expression whose operators bind more tightly than limit.
func (p *parser) expression(limit int) Expr {
	outerDepth := p.descend()
	var e Expr
	if operator := p.kind; operator == "not" || operator == "-" || operator == "#" {
		p.next()
		operand := p.expression(unaryPriority)
		e = foldUnary(&Unary{Operator: operator, Operand: operand, Line: p.lastLine})
	} else {
		e = p.simple()
	}
	for {
		p.deepen()
		operator := p.kind
		left, right := priority(operator)
		if left <= limit {
			break
		}
		p.next()
		p.settle(e)
		operand := p.expression(right)
		e, p.unsettled = foldBinary(&Binary{Operator: operator, Left: e, Right: operand, Line: p.lastLine}), nil
	}
	p.ascend(outerDepth)
	return e
}

func (p *parser) simple() Expr {
	var e Expr
	switch p.kind {
	case number:
		f, _ := numeric.Parse(p.text)
		e = &Constant{Value: f}
	case literal:
		e = &Constant{Value: unquote(p.text)}
	case "nil":
		e = &Constant{}
	case "true", "false":
		e = &Constant{Value: p.kind == "true"}
	case "...":
		p.require(p.scope.function.IsVararg, "cannot use '...' outside a vararg function")
		e, p.scope.function.UsesVarargs = &Varargs{}, true
	case "{":
		return p.table()
	case "function":
		p.next()
		return p.function(p.line, false)
	default:
		e, _ = p.primary()
		return e
	}
	p.next()
	return e
}

// primary parses a name or an expression in parentheses, and any indexes and calls that follow it. It also reports
// whether none followed the parentheses.
func (p *parser) primary() (e Expr, parenthesized bool) {
	if line := p.line; p.accept("(") {
		e = p.expression(0)
		p.close(")", "(", line)
		p.settle(e)
		e, parenthesized = first(e), true
	} else {
		p.require(p.kind == name, "unexpected symbol")
		e = p.name()
		p.unsettled = e
	}
	for ; ; parenthesized = false {
		switch {
		case p.accept("."):
			e = p.field(e)
		case p.accept("["):
			key := p.expression(0)
			p.expect("]")
			e = p.index(e, key)
		case p.accept(":"):
			call := &Call{Callee: e, Method: p.expect(name)}
			p.settle(e)
			e = p.arguments(call)
		case p.kind == "(", p.kind == "{", p.kind == literal:
			e = p.arguments(&Call{Callee: e})
		default:
			return e, parenthesized
		}
	}
}

// first returns an expression for the first value of e.
func first(e Expr) Expr {
	if IsOpen(e) {
		return &First{Values: e}
	}
	return e
}

func (p *parser) field(table Expr) Expr { return p.index(table, &Constant{Value: p.expect(name)}) }

func (p *parser) index(table, key Expr) Expr {
	p.deepen()
	p.unsettled = &Index{Table: table, Key: key, Line: p.lastLine}
	return p.unsettled
}

func (p *parser) arguments(call *Call) Expr {
	switch call.MethodLine, call.Line = p.lastLine, p.line; p.kind {
	case "(":
		p.require(p.line == p.lastLine, "ambiguous syntax (function call x new statement)")
		p.next()
		if p.kind != ")" {
			call.Args = p.expressions()
		}
		p.close(")", "(", call.Line)
		if len(call.Args) > 0 {
			p.settle(call.Args[len(call.Args)-1])
		}
	case "{":
		call.Args = []Expr{p.table()}
	default:
		p.require(p.kind == literal, "function arguments expected")
		call.Args = []Expr{p.simple()}
	}
	p.deepen()
	return call
}

func (p *parser) table() Expr {
	t, line := &Table{}, p.line
	var element Expr // the value of the last field, if that is an element of the list
	for more := p.accept("{"); more && p.kind != "}"; more = p.accept(",") || p.accept(";") {
		p.settle(element)
		var field Field
		if p.accept("[") {
			field.Key = p.expression(0)
			p.expect("]")
			p.expect("=")
		} else if p.kind == name && p.peek() == "=" {
			field.Key = &Constant{Value: p.expect(name)}
			p.expect("=")
		}
		field.Value = p.expression(0)
		field.Line = p.lastLine
		t.Fields, element = append(t.Fields, field), nil
		if field.Key == nil {
			element = field.Value
		}
	}
	p.close("}", "{", line)
	p.settle(element)
	return t
}

// The parser folds exactly the expressions that Lua 5.1 folds. This matters because 0 and -0 share one constant in each
// function, and whichever appears first determines the sign.

func foldUnary(e *Unary) Expr {
	c, ok := e.Operand.(*Constant)
	if !ok {
		return e
	}
	if n, isNumber := c.Value.(float64); isNumber && e.Operator == "-" {
		return &Constant{Value: -n}
	}
	if e.Operator == "not" {
		return &Constant{Value: !c.Truthy()}
	}
	return e
}

func foldBinary(e *Binary) Expr {
	left, ok := e.Left.(*Constant)
	if !ok {
		return e
	}
	if e.Operator == "and" && left.Truthy() || e.Operator == "or" && !left.Truthy() {
		return first(e.Right)
	}
	if right, ok := e.Right.(*Constant); ok {
		a, aIsNumber := left.Value.(float64)
		b, bIsNumber := right.Value.(float64)
		if result := compute(e.Operator, a, b); aIsNumber && bIsNumber && !math.IsNaN(result) {
			return &Constant{Value: result}
		}
	}
	return e
}

// compute applies an operator to two numbers. It returns NaN if Lua would not fold the operation.
func compute(operator string, a, b float64) float64 {
	switch {
	case operator == "+":
		return a + b
	case operator == "-":
		return a - b
	case operator == "*":
		return a * b
	case operator == "/" && b != 0:
		return a / b
	case operator == "%" && b != 0:
		return numeric.Mod(a, b)
	case operator == "^":
		return numeric.Pow(a, b)
	}
	return math.NaN()
}
