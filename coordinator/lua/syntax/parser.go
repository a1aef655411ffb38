package syntax

import (
	"fmt"
	"slices"
)

// The limits of Lua 5.1.
const (
	maxLevels   = 200 // the nesting of blocks and expressions
	maxLocals   = 200 // the variables in scope in one function
	maxUpvalues = 60
)

// maxDepth bounds the depth of a tree, because the passes over it are recursive. It exceeds maxLevels because a chain
// such as a + b + c or a.b.c is deep although its source is not nested.
const maxDepth = 20000

// Error is a syntax error.
type Error struct {
	Line    int // 1-based
	Message string
}

func (e *Error) Error() string { return fmt.Sprintf("%d: %s", e.Line, e.Message) }

// Parse returns the main function of a chunk, or the first syntax error as an *Error. Having more than maxTokens tokens
// is also an error. The strings in the tree may share the memory of text.
func Parse(text string, maxTokens int) (main *Function, err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case *Error:
			main, err = nil, r
		default:
			panic(r)
		}
	}()
	main = &Function{IsVararg: true}
	p := &parser{
		lexer: lexer{rest: text, line: 1, maxTokens: maxTokens},
		scope: &scope{function: main}, visible: map[string]*Variable{},
	}
	p.next()
	main.Body = p.block()
	p.expect(eof)
	main.LastLine = p.lastLine
	return main, nil
}

// parser is a recursive descent parser.
type parser struct {
	lexer
	scope     *scope
	visible   map[string]*Variable // the innermost variable of each name
	unsettled Expr                 // the last Name or Index, if its line may still change; see settle
	levels    int
	depth     int // an upper bound on the depth of the trees that have been built since it was last reset
}

// scope is the state of a function that is being parsed.
type scope struct {
	function *Function
	outer    *scope
	locals   []declaration // the variables that are in scope
	loops    int           // the number of enclosing loops
}

// declaration is a variable, and the variable of the same name that it hides.
type declaration struct{ variable, hidden *Variable }

func (p *parser) require(ok bool, message string) {
	if !ok {
		p.fail(message, p.text)
	}
}

func (p *parser) failLimit(f *Function, limit int, what string) {
	if f.Line == 0 {
		p.fail(fmt.Sprintf("main function has more than %d %s", limit, what), "")
	}
	p.fail(fmt.Sprintf("function at line %d has more than %d %s", f.Line, limit, what), "")
}

// accept consumes the current token if it is of the given kind, and reports whether it did.
func (p *parser) accept(kind string) bool {
	if p.kind != kind {
		return false
	}
	p.next()
	return true
}

// expect consumes a token of the given kind and returns its text.
func (p *parser) expect(kind string) string {
	text := p.text
	if !p.accept(kind) {
		p.fail("'"+kind+"' expected", p.text)
	}
	return text
}

// close consumes the closing token for an opener, such as "(" or "do", that appeared on the given line.
func (p *parser) close(kind, opener string, line int) {
	if p.kind != kind && p.line != line {
		p.fail(fmt.Sprintf("'%s' expected (to close '%s' at line %d)", kind, opener, line), p.text)
	}
	p.expect(kind)
}

// descend enters a block or an expression. The caller passes the result to ascend when it leaves.
func (p *parser) descend() (outerDepth int) {
	if p.levels++; p.levels > maxLevels {
		p.fail("chunk has too many syntax levels", "")
	}
	outerDepth, p.depth = p.depth, 0
	return outerDepth
}

func (p *parser) ascend(outerDepth int) {
	p.levels--
	p.depth = max(p.depth, outerDepth)
}

// deepen records a node above the trees that have been built since the last descend.
func (p *parser) deepen() {
	if p.depth++; p.depth > maxDepth {
		p.fail("chunk has too many syntax levels", "")
	}
}

// newVariable returns a variable that is not in scope yet. The argument pending counts the other such variables.
func (p *parser) newVariable(name string, pending int) *Variable {
	if len(p.scope.locals)+pending >= maxLocals {
		p.failLimit(p.scope.function, maxLocals, "local variables")
	}
	return &Variable{Name: name, Owner: p.scope.function}
}

// declare brings variables into scope.
func (p *parser) declare(variables ...*Variable) {
	for _, v := range variables {
		p.scope.locals = append(p.scope.locals, declaration{v, p.visible[v.Name]})
		p.visible[v.Name] = v
	}
}

// endScope ends the scope of all but the first n variables of the current function.
func (p *parser) endScope(n int) {
	for _, d := range slices.Backward(p.scope.locals[n:]) {
		p.visible[d.variable.Name] = d.hidden
	}
	p.scope.locals = p.scope.locals[:n]
}

// name parses a use of a variable.
func (p *parser) name() *Name {
	n := &Name{Name: p.expect(name), Line: p.lastLine}
	if n.Variable = p.visible[n.Name]; n.Variable != nil {
		n.Variable.Used = true
		p.capture(p.scope, n.Variable)
	}
	return n
}

// capture makes a variable an upvalue of every function between its owner and the function of s.
func (p *parser) capture(s *scope, v *Variable) {
	f := s.function
	if f == v.Owner || slices.Contains(f.Upvalues, v) {
		return
	}
	p.capture(s.outer, v)
	if len(f.Upvalues) == maxUpvalues {
		p.failLimit(f, maxUpvalues, "upvalues")
	}
	v.Captured, f.Upvalues = true, append(f.Upvalues, v)
}

// function parses the parameters and body of a function that starts on the given line.
func (p *parser) function(line int, isMethod bool) *Function {
	f := &Function{Line: line}
	p.scope = &scope{function: f, outer: p.scope}
	p.expect("(")
	if isMethod {
		f.Parameters = append(f.Parameters, p.newVariable("self", 0))
	}
	for more := p.kind != ")"; more; more = !f.IsVararg && p.accept(",") {
		if f.IsVararg = p.accept("..."); f.IsVararg {
			f.Arg = p.newVariable("arg", len(f.Parameters))
		} else {
			p.require(p.kind == name, "<name> or '...' expected")
			f.Parameters = append(f.Parameters, p.newVariable(p.expect(name), len(f.Parameters)))
		}
	}
	p.declare(f.Parameters...)
	if f.IsVararg {
		p.declare(f.Arg)
	}
	p.expect(")")
	f.Body, f.LastLine = p.block(), p.line
	p.close("end", "function", line)
	p.endScope(0)
	p.scope = p.scope.outer
	return f
}
