package script

import (
	"fmt"
	"slices"

	"github.com/yuin/gopher-lua/ast"
)

// maxSyntaxDepth bounds the depth of a syntax tree, because the passes over it are recursive. Lua itself allows 200
// levels of nesting, but operator chains of any length.
const maxSyntaxDepth = 4000

// setmetatableGlobals lists the globals through which a chunk can set a metatable.
var setmetatableGlobals = []string{"setmetatable", "_G", "load", "loadstring"}

// analysis resolves the names in a chunk before it is rewritten.
type analysis struct {
	kind chunkKind
	scopes
	chunk              string
	uses               map[*ast.IdentExpr]*binding
	decls              map[any][]*binding // by *ast statement or *ast.FunctionExpr
	localFunctionFlags []bool             // see syntax.Check
	localCount         int                // the number of local statements seen so far
	plainLocals        map[*ast.LocalAssignStmt]bool
	depth              int
	varargs            bool                    // The main function uses "...".
	upvalueUses        map[*ast.IdentExpr]bool // the uses that refer to an upvalue
	varNames           varNames
	visible            map[ast.Stmt][]variable // the locals in scope at each statement; only when debugging

	// sequential holds each target t[i] that a loop assigns in every iteration, where i counts up by one and t is
	// declared outside the loop. Unless t or i is reassigned, such a table grows by one slot at a time.
	sequential map[*ast.AttrGetExpr]bool
	// metatables is set if tables may have metatables, because the chunk can reach setmetatable.
	metatables bool
	footprint  footprintAnalysis
}

func (a *analysis) enter(n ast.PositionHolder) {
	a.depth++
	if a.depth > maxSyntaxDepth {
		panic(syntaxError(fmt.Sprintf("%s:%d: chunk has too many syntax levels", a.chunk, n.Line())))
	}
}

func (a *analysis) block(stmts []ast.Stmt) {
	mark := a.mark()
	for _, s := range stmts {
		a.stmt(s)
	}
	a.release(mark)
}

func (a *analysis) stmt(s ast.Stmt) {
	a.enter(s)
	defer func() { a.depth-- }()
	if a.kind == debugChunk {
		a.visible[s] = a.locals()
	}
	switch s := s.(type) {
	case *ast.AssignStmt:
		a.assign(s)
	case *ast.LocalAssignStmt:
		a.local(s)
	case *ast.FuncCallStmt:
		a.expr(s.Expr)
	case *ast.DoBlockStmt:
		a.block(s.Stmts)
	case *ast.WhileStmt:
		a.expr(s.Condition)
		a.block(s.Stmts)
	case *ast.RepeatStmt:
		a.repeat(s)
	case *ast.IfStmt:
		a.expr(s.Condition)
		a.block(s.Then)
		a.block(s.Else)
	case *ast.NumberForStmt:
		a.numberFor(s)
	case *ast.GenericForStmt:
		a.exprs(s.Exprs)
		mark := a.mark()
		for _, name := range s.Names {
			a.decls[s] = append(a.decls[s], a.declare(name))
		}
		a.block(s.Stmts)
		a.release(mark)
	case *ast.FuncDefStmt:
		a.funcDef(s)
	case *ast.ReturnStmt:
		a.exprs(s.Exprs)
	}
}

func (a *analysis) assign(s *ast.AssignStmt) {
	for _, lhs := range s.Lhs {
		a.footprint.targets[lhs] = true
		a.expr(lhs)
		if id, ok := lhs.(*ast.IdentExpr); ok {
			if b := a.uses[id]; b != nil {
				b.assigned = true
			}
		}
	}
	a.exprs(s.Rhs)
}

func (a *analysis) local(s *ast.LocalAssignStmt) {
	isLocalFunction := a.localCount < len(a.localFunctionFlags) && a.localFunctionFlags[a.localCount]
	a.localCount++
	if isLocalFunction {
		b := a.declare(s.Names[0])
		a.decls[s], b.initial = append(a.decls[s], b), s.Exprs[0]
		a.exprs(s.Exprs)
		return
	}
	a.plainLocals[s] = true
	a.exprs(s.Exprs)
	for i, name := range s.Names {
		b := a.declare(name)
		if len(s.Names) == len(s.Exprs) {
			b.alias, b.initial = a.directName(s.Exprs[i]), s.Exprs[i]
		}
		a.decls[s] = append(a.decls[s], b)
	}
}

// repeat analyzes a repeat loop, whose condition can see the locals of its body.
func (a *analysis) repeat(s *ast.RepeatStmt) {
	mark := a.mark()
	for _, inner := range s.Stmts {
		a.stmt(inner)
	}
	a.expr(s.Condition)
	a.release(mark)
}

func (a *analysis) numberFor(s *ast.NumberForStmt) {
	a.expr(s.Init)
	a.expr(s.Limit)
	a.expr(s.Step)
	mark := a.mark()
	b := a.declare(s.Name)
	a.decls[s] = append(a.decls[s], b)
	a.block(s.Stmts)
	a.release(mark)
	if !smallLiteral(s.Init) || s.Step != nil {
		return
	}
	for _, inner := range s.Stmts {
		if set, ok := inner.(*ast.AssignStmt); ok {
			if get, ok := set.Lhs[0].(*ast.AttrGetExpr); ok && a.bindingOf(get.Key) == b {
				table := a.bindingOf(get.Object)
				a.sequential[get] = table != nil && table.index < b.index
			}
		}
	}
}

// bindingOf returns the local variable that e names, or nil.
func (a *analysis) bindingOf(e ast.Expr) *binding {
	id, _ := e.(*ast.IdentExpr)
	return a.uses[id]
}

func (a *analysis) funcDef(s *ast.FuncDefStmt) {
	a.footprint.targets[s.Name.Func] = true
	a.expr(s.Name.Func)
	a.expr(s.Name.Receiver)
	if id, ok := s.Name.Func.(*ast.IdentExpr); ok && s.Name.Method == "" {
		if b := a.uses[id]; b != nil {
			b.assigned = true
		}
	}
	a.function(s.Func, s.Name.Method != "")
}

func (a *analysis) function(f *ast.FunctionExpr, method bool) {
	a.fn++
	mark := a.mark()
	if method {
		a.decls[f] = append(a.decls[f], a.declare("self"))
	}
	for _, name := range f.ParList.Names {
		a.decls[f] = append(a.decls[f], a.declare(name))
	}
	if f.ParList.HasVargs {
		a.decls[f] = append(a.decls[f], a.declare("arg"))
	}
	a.block(f.Stmts)
	a.release(mark)
	a.fn--
}

func (a *analysis) exprs(list []ast.Expr) {
	for _, e := range list {
		a.expr(e)
	}
}

func (a *analysis) expr(e ast.Expr) {
	if e == nil {
		return
	}
	a.enter(e)
	defer func() { a.depth-- }()
	a.observe(e)
	switch e := e.(type) {
	case *ast.IdentExpr:
		b := a.innermost[e.Value]
		if b == nil {
			a.metatables = a.metatables || slices.Contains(setmetatableGlobals, e.Value)
			return
		}
		if a.uses[e], b.used = b, true; b.fn != a.fn {
			b.captured = true
			a.upvalueUses[e] = true
		}
	case *ast.Comma3Expr:
		a.varargs = a.varargs || a.fn == 0
	case *ast.AttrGetExpr:
		a.expr(e.Object)
		a.expr(e.Key)
		a.varNames.add(e.Line(), 'i', keyText(e.Key), a.describe(e.Object))
	case *ast.TableExpr:
		for _, f := range e.Fields {
			a.expr(f.Key)
			a.expr(f.Value)
		}
	case *ast.FuncCallExpr:
		a.expr(e.Func)
		a.expr(e.Receiver)
		a.exprs(e.Args)
		a.nameCall(e)
	case *ast.FunctionExpr:
		a.function(e, false)
	default:
		a.operator(e)
	}
}

func (a *analysis) operator(e ast.Expr) {
	switch e := e.(type) {
	case *ast.LogicalOpExpr:
		a.expr(e.Lhs)
		a.expr(e.Rhs)
	case *ast.RelationalOpExpr:
		a.expr(e.Lhs)
		a.expr(e.Rhs)
	case *ast.ArithmeticOpExpr:
		a.expr(e.Lhs)
		a.expr(e.Rhs)
		a.varNames.add(e.Line(), 'a', "left", a.describe(e.Lhs))
		a.varNames.add(e.Line(), 'a', "right", a.describe(e.Rhs))
	case *ast.StringConcatOpExpr:
		a.expr(e.Lhs)
		a.expr(e.Rhs)
	case *ast.UnaryMinusOpExpr:
		a.expr(e.Expr)
		a.varNames.add(e.Line(), 'a', "minus", a.describe(e.Expr))
	case *ast.UnaryNotOpExpr:
		a.expr(e.Expr)
	case *ast.UnaryLenOpExpr:
		a.expr(e.Expr)
		a.varNames.add(e.Line(), 'l', "", a.describe(e.Expr))
	}
}
