package script

import "github.com/yuin/gopher-lua/ast"

// binding is one local variable of a script.
type binding struct {
	fn       int // the nesting depth of the function that declares it
	captured bool
	assigned bool
	used     bool
	escapes  bool     // The variable is assigned, or its value may be modified or passed on; see footprintAnalysis.
	initial  ast.Expr // the expression that initializes a variable of a "local" statement, or nil
	index    int      // in scopes.bindings
	shadowed *binding
	alias    string // the directNames entry that the variable is initialized to, or ""
}

// boxed reports whether the variable is both captured by a closure and assigned. Whenever an error is raised,
// gopher-lua closes all upvalues, after which a closure and its enclosing function have separate copies of the
// variable. A boxed variable is therefore stored in a one-element table, which they continue to share.
func (b *binding) boxed() bool { return b != nil && b.captured && b.assigned }

// scopes tracks the local variables that are in scope as the analysis walks the syntax tree.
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

// maxSmallIndex is the initial number of slots that gopher-lua allocates for a table's array.
const maxSmallIndex = 32

// smallLiteral reports whether e is a number literal that is too small to make a table large.
func smallLiteral(e ast.Expr) bool {
	n, ok := e.(*ast.NumberExpr)
	return ok && literalValue(n.Value) <= maxSmallIndex
}
