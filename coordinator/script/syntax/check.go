package syntax

import "fmt"

// maxLevels is the deepest nesting of blocks and expressions, as in Lua.
const maxLevels = 200

// Error is a syntax error.
type Error struct {
	Line    int // 1-based
	Message string
}

func (e *Error) Error() string { return fmt.Sprintf("%d: %s", e.Line, e.Message) }

// Check returns the first syntax error in a chunk as an *Error. Having more than maxTokens tokens is also an error.
//
// For each "local" statement, in order, Check also reports whether it is a "local function". That decides whether the
// function's name is in scope in its body, and gopher-lua's syntax tree loses the distinction.
func Check(text string, maxTokens int) (localFunctionFlags []bool, err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case *Error:
			err = r
		default:
			panic(r)
		}
	}()
	p := &parser{lexer: lexer{rest: text, line: 1, maxTokens: maxTokens}, scope: scope{varargs: true}}
	p.next()
	p.block()
	p.expect(eof)
	return p.localFunctionFlags, nil
}

// parser is a recursive descent parser that builds no tree.
type parser struct {
	lexer
	scope
	levels             int
	localFunctionFlags []bool
}

// scope tracks what is allowed in the current function.
type scope struct {
	varargs bool
	loops   int // the number of enclosing loops
}

func (p *parser) require(ok bool, message string) {
	if !ok {
		p.fail(message, p.text)
	}
}

// accept consumes the current token if it is of the given kind, and reports whether it did.
func (p *parser) accept(kind string) bool {
	if p.kind != kind {
		return false
	}
	p.next()
	return true
}

func (p *parser) expect(kind string) {
	if !p.accept(kind) {
		p.fail("'"+kind+"' expected", p.text)
	}
}

// close consumes the closing token for an opener, such as "(" or "do", that appeared on the given line.
func (p *parser) close(kind, opener string, line int) {
	if p.kind != kind && p.line != line {
		p.fail(fmt.Sprintf("'%s' expected (to close '%s' at line %d)", kind, opener, line), p.text)
	}
	p.expect(kind)
}

func (p *parser) descend() {
	if p.levels++; p.levels > maxLevels {
		p.fail("chunk has too many syntax levels", "")
	}
}

func endsBlock(kind string) bool {
	return kind == "else" || kind == "elseif" || kind == "end" || kind == "until" || kind == eof
}

func (p *parser) block() {
	p.descend()
	for last := false; !last && !endsBlock(p.kind); p.accept(";") {
		last = p.kind == "return" || p.kind == "break"
		p.statement()
	}
	p.levels--
}

// loop parses the body of a loop and its closing token.
func (p *parser) loop(end, opener string, line int) {
	p.loops++
	p.block()
	p.loops--
	p.close(end, opener, line)
}

func (p *parser) statement() {
	switch line := p.line; {
	case p.accept("if"):
		for more := true; more; more = p.accept("elseif") {
			p.expression(0)
			p.expect("then")
			p.block()
		}
		if p.accept("else") {
			p.block()
		}
		p.close("end", "if", line)
	case p.accept("while"):
		p.expression(0)
		p.expect("do")
		p.loop("end", "while", line)
	case p.accept("do"):
		p.block()
		p.close("end", "do", line)
	case p.accept("for"):
		p.forHead()
		p.expect("do")
		p.loop("end", "for", line)
	case p.accept("repeat"):
		p.loop("until", "repeat", line)
		p.expression(0)
	case p.accept("function"):
		if p.names("."); p.accept(":") {
			p.expect(name)
		}
		p.function(line)
	case p.accept("local"):
		p.localFunctionFlags = append(p.localFunctionFlags, p.kind == "function")
		if p.accept("function") {
			p.expect(name)
			p.function(p.line)
		} else if p.names(","); p.accept("=") {
			p.expressions()
		}
	case p.accept("return"):
		if !endsBlock(p.kind) && p.kind != ";" {
			p.expressions()
		}
	case p.accept("break"):
		p.require(p.loops > 0, "no loop to break")
	default:
		p.callOrAssignment()
	}
}

func (p *parser) names(separator string) {
	for p.expect(name); p.accept(separator); {
		p.expect(name)
	}
}

func (p *parser) forHead() {
	if p.expect(name); p.accept("=") {
		p.expression(0)
		p.expect(",")
		if p.expression(0); p.accept(",") {
			p.expression(0)
		}
		return
	}
	if p.require(p.kind == "," || p.kind == "in", "'=' or 'in' expected"); p.accept(",") {
		p.names(",")
	}
	p.expect("in")
	p.expressions()
}

func (p *parser) callOrAssignment() {
	first := p.primary()
	if first == call {
		return
	}
	for p.require(first == variable, "syntax error"); p.accept(","); {
		p.require(p.primary() == variable, "syntax error")
	}
	p.expect("=")
	p.expressions()
}

// function parses the parameters and body of a function that starts on the given line.
func (p *parser) function(line int) {
	outer := p.scope
	p.scope = scope{}
	p.expect("(")
	for more := p.kind != ")"; more; more = !p.varargs && p.accept(",") {
		p.varargs = p.accept("...")
		p.require(p.varargs || p.accept(name), "<name> or '...' expected")
	}
	p.expect(")")
	p.block()
	p.close("end", "function", line)
	p.scope = outer
}

func (p *parser) expressions() {
	for p.expression(0); p.accept(","); {
		p.expression(0)
	}
}

// priorities holds the precedence of the binary operators. It affects only the nesting depth.
var priorities = map[string]struct{ left, right int }{
	"or": {1, 1}, "and": {2, 2}, "<": {3, 3}, ">": {3, 3}, "<=": {3, 3}, ">=": {3, 3}, "~=": {3, 3}, "==": {3, 3},
	"..": {5, 4}, "+": {6, 6}, "-": {6, 6}, "*": {7, 7}, "/": {7, 7}, "%": {7, 7}, "^": {10, 9},
}

const unaryPriority = 8

// expression parses an expression whose operators bind more tightly than limit.
func (p *parser) expression(limit int) {
	p.descend()
	switch p.kind {
	case "not", "-", "#":
		p.next()
		p.expression(unaryPriority)
	case number, literal, "nil", "true", "false":
		p.next()
	case "...":
		p.require(p.varargs, "cannot use '...' outside a vararg function")
		p.next()
	case "{":
		p.table()
	case "function":
		p.next()
		p.function(p.line)
	default:
		p.primary()
	}
	for op := priorities[p.kind]; op.left > limit; op = priorities[p.kind] {
		p.next()
		p.expression(op.right)
	}
	p.levels--
}

// form is the kind of a primary expression.
type form int

const (
	variable form = iota
	call
	parenthesized
)

func (p *parser) primary() (kind form) {
	if line := p.line; p.accept("(") {
		p.expression(0)
		p.close(")", "(", line)
		kind = parenthesized
	} else {
		p.require(p.accept(name), "unexpected symbol")
	}
	for {
		switch {
		case p.accept("."):
			p.expect(name)
			kind = variable
		case p.accept("["):
			p.expression(0)
			p.expect("]")
			kind = variable
		case p.accept(":"):
			p.expect(name)
			fallthrough
		case p.kind == "(", p.kind == "{", p.kind == literal:
			p.arguments()
			kind = call
		default:
			return kind
		}
	}
}

func (p *parser) arguments() {
	switch line := p.line; p.kind {
	case "(":
		p.require(line == p.lastLine, "ambiguous syntax (function call x new statement)")
		if p.next(); p.kind != ")" {
			p.expressions()
		}
		p.close(")", "(", line)
	case "{":
		p.table()
	default:
		p.require(p.accept(literal), "function arguments expected")
	}
}

func (p *parser) table() {
	line := p.line
	for more := p.accept("{"); more && p.kind != "}"; more = p.accept(",") || p.accept(";") {
		if p.accept("[") {
			p.expression(0)
			p.expect("]")
			p.expect("=")
		} else if ahead := *p; ahead.accept(name) && ahead.accept("=") {
			*p = ahead
		}
		p.expression(0)
	}
	p.close("}", "{", line)
}
