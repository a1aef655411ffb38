package script

import "github.com/yuin/gopher-lua/ast"

// binding is one local variable of a script.
type binding struct {
	fn       int // the nesting depth of the function that declares it
	captured bool
	assigned bool
	used     bool
	index    int // in scopes.bindings
	shadowed *binding
	alias    string // the entry of directNames that it is initialized to, or ""
}

// boxed reports whether the variable is both captured by a closure and assigned. gopher-lua detaches closures from
// their enclosing function whenever an error is raised, so such a variable is stored in a one-element table that both
// share.
func (b *binding) boxed() bool { return b != nil && b.captured && b.assigned }

// scopes resolves names as the rewriter descends.
type scopes struct {
	names     []string
	bindings  []*binding
	innermost map[string]*binding
	fn        int
}

func (s *scopes) declare(name string) *binding {
	b := &binding{fn: s.fn, index: len(s.bindings), shadowed: s.innermost[name]}
	s.innermost[name] = b
	s.names = append(s.names, name)
	s.bindings = append(s.bindings, b)
	return b
}

func (s *scopes) mark() int { return len(s.names) }

func (s *scopes) release(mark int) {
	for i := len(s.names) - 1; i >= mark; i-- {
		s.innermost[s.names[i]] = s.bindings[i].shadowed
	}
	s.names, s.bindings = s.names[:mark], s.bindings[:mark]
}

// maxSmallIndex is the number of slots that gopher-lua gives to every array.
const maxSmallIndex = 32

// smallLiteral reports whether e is a number literal that is too small to make a table large.
func smallLiteral(e ast.Expr) bool {
	n, ok := e.(*ast.NumberExpr)
	return ok && literalValue(n.Value) <= maxSmallIndex
}
