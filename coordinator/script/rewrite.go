package script

import (
	"github.com/troupedb/troupe/coordinator/script/codegen"
	"github.com/yuin/gopher-lua/ast"
)

// The names of the helpers that rewritten code calls. Their first byte is illegal in Lua identifiers, so no script can
// refer to them or replace them.
const (
	hidden            = "\x01"
	helperConcat      = hidden + "concat" // a..b..c
	helperNumber      = hidden + "number" // a bound of a numeric for loop
	helperKey         = hidden + "key"    // a computed key on the left of an assignment
	helperCallDiscard = hidden + "do"     // a redis.call whose result is ignored
	helperCallReturn  = hidden + "reply"  // a redis.call whose result the script returns
	helperDebugHook   = hidden + "stop"   // a statement in a script that is being debugged
	hiddenTable       = hidden + "table"  // the table in an assignment with a computed key
	hiddenSpare       = hidden + "spare"  // an unused second name in "local f = function"

	helperMod       = hidden + "mod"       // a % b
	helperPow       = hidden + "pow"       // a ^ b
	helperLength    = hidden + "length"    // #a, where a may have a metatable
	helperAllocated = hidden + "allocated" // a new table or closure that may be large
)

// maxConcat is the maximum number of operands in one call to helperConcat. Each operand needs a register, and a
// function has only 250 registers, of which its locals may use 200.
const maxConcat = 60

type rewriter struct {
	analysis
	returnsReply bool       // A return statement at this point returns the script's reply.
	debugHooks   int        // calls to helperDebugHook generated so far
	derived      *Footprint // set by rewriteChunk
}

// newRewriter returns a rewriter for one chunk. The argument localFunctionFlags comes from syntax.Check. It has one
// element for each "local" statement, which is true if the statement is a "local function".
func newRewriter(name string, kind chunkKind, localFunctionFlags []bool) *rewriter {
	return &rewriter{returnsReply: kind == scriptChunk, analysis: analysis{
		kind:               kind,
		chunk:              name,
		scopes:             scopes{innermost: make(map[string]*binding)},
		uses:               make(map[*ast.IdentExpr]*binding),
		decls:              make(map[any][]*binding),
		plainLocals:        make(map[*ast.LocalAssignStmt]bool),
		upvalueUses:        make(map[*ast.IdentExpr]bool),
		varNames:           make(varNames),
		visible:            make(map[ast.Stmt][]variable),
		sequential:         make(map[*ast.AttrGetExpr]bool),
		localFunctionFlags: localFunctionFlags,
		metatables:         kind == anyChunk,
		footprint:          footprintAnalysis{contained: make(map[ast.Expr]bool), targets: make(map[ast.Expr]bool)},
	}}
}

// runtime returns the helper names and callbacks that the code generator needs.
func (w *rewriter) runtime() *codegen.Runtime {
	return &codegen.Runtime{
		HelperPrefix: hidden, Mod: helperMod, Pow: helperPow, Allocated: helperAllocated, ParseNumber: literalValue,
		Assigned: func(loop *ast.NumberForStmt) bool { return w.decls[loop][0].assigned },
	}
}

// rewriteChunk returns the main function of a chunk.
func (w *rewriter) rewriteChunk(stmts []ast.Stmt, lastLine int) (main *ast.FunctionExpr, err error) {
	defer func() {
		if r := recover(); r != nil {
			se, ok := r.(syntaxError)
			if !ok {
				panic(r)
			}
			err = se
		}
	}()
	w.block(stmts)
	w.derived = w.deriveFootprint() // The rewriting that follows changes the tree.
	body := w.stmts(stmts)
	main = &ast.FunctionExpr{ParList: &ast.ParList{HasVargs: w.varargs}, Stmts: body}
	main.SetLine(1)
	main.SetLastLine(lastLine)
	return main, nil
}

func ident(name string, line int) *ast.IdentExpr {
	id := &ast.IdentExpr{Value: name}
	id.SetLine(line)
	id.SetLastLine(line)
	return id
}

func call(helper string, line int, args ...ast.Expr) *ast.FuncCallExpr {
	c := &ast.FuncCallExpr{Func: ident(helper, line), Args: args, AdjustRet: true}
	c.SetLine(line)
	c.SetLastLine(line)
	return c
}

// cell returns the table element that holds a boxed variable.
func cell(id *ast.IdentExpr) *ast.AttrGetExpr {
	one := &ast.NumberExpr{Value: "1"}
	one.SetLine(id.Line())
	get := &ast.AttrGetExpr{Object: id, Key: one}
	get.SetLine(id.Line())
	get.SetLastLine(id.LastLine())
	return get
}

// box returns the table constructor {e}.
func box(e ast.Expr, line int) ast.Expr {
	switch v := e.(type) {
	case nil:
		e = &ast.NilExpr{}
		e.SetLine(line)
	case *ast.FuncCallExpr:
		v.AdjustRet = true
	case *ast.Comma3Expr:
		v.AdjustRet = true
	}
	t := &ast.TableExpr{Fields: []*ast.Field{{Value: e}}}
	t.SetLine(line)
	t.SetLastLine(line)
	return t
}

// boxes returns the statements that shadow each boxed name with its box: local a = {a}. A variable is boxed if it is
// both captured by a closure and assigned, because gopher-lua would otherwise stop sharing it after an error (see
// binding.boxed).
func boxes(names []string, decls []*binding, line int) (out []ast.Stmt) {
	for i, name := range names {
		if decls[i].boxed() {
			s := &ast.LocalAssignStmt{Names: []string{name}, Exprs: []ast.Expr{box(ident(name, line), line)}}
			s.SetLine(line)
			s.SetLastLine(line)
			out = append(out, s)
		}
	}
	return out
}

func (w *rewriter) stmts(list []ast.Stmt) []ast.Stmt {
	out := make([]ast.Stmt, 0, len(list))
	for _, s := range list {
		out = w.appendStmt(append(out, w.debugHook(s.Line(), w.visible[s])...), s)
	}
	return out
}

func (w *rewriter) appendStmt(out []ast.Stmt, s ast.Stmt) []ast.Stmt {
	switch s := s.(type) {
	case *ast.LocalAssignStmt:
		return w.appendLocal(out, s)
	case *ast.AssignStmt:
		return append(out, w.assignment(s))
	case *ast.FuncDefStmt:
		return append(out, w.definition(s))
	case *ast.FuncCallStmt:
		s.Expr = w.value(s.Expr)
		replaceCall(s.Expr, helperCallDiscard)
	case *ast.DoBlockStmt:
		s.Stmts = w.stmts(s.Stmts)
	case *ast.WhileStmt:
		s.Condition = w.value(s.Condition)
		s.Stmts = w.loop(s, s.Stmts)
	case *ast.RepeatStmt:
		s.Stmts = w.loop(s, s.Stmts)
		s.Condition = w.value(s.Condition)
	case *ast.IfStmt:
		s.Condition = w.value(s.Condition)
		s.Then, s.Else = w.stmts(s.Then), w.stmts(s.Else)
	case *ast.NumberForStmt:
		s.Init = w.bound(s.Init, "initial value")
		s.Limit = w.bound(s.Limit, "limit")
		s.Step = w.bound(s.Step, "step")
		s.Stmts = append(boxes([]string{s.Name}, w.decls[s], s.Line()), w.loop(s, s.Stmts)...)
	case *ast.GenericForStmt:
		w.values(s.Exprs)
		s.Stmts = append(boxes(s.Names, w.decls[s], s.Line()), w.loop(s, s.Stmts)...)
	case *ast.ReturnStmt:
		w.values(s.Exprs)
		if w.returnsReply && len(s.Exprs) == 1 {
			replaceCall(s.Exprs[0], helperCallReturn)
		}
	}
	return append(out, s)
}

func (w *rewriter) appendLocal(out []ast.Stmt, s *ast.LocalAssignStmt) []ast.Stmt {
	decls, line := w.decls[s], s.Line()
	w.values(s.Exprs)
	if !w.plainLocals[s] { // local function
		if !decls[0].boxed() {
			return append(out, s)
		}
		set := &ast.AssignStmt{Lhs: []ast.Expr{cell(ident(s.Names[0], line))}, Rhs: s.Exprs}
		set.SetLine(line)
		set.SetLastLine(s.LastLine())
		decl := &ast.LocalAssignStmt{Names: s.Names, Exprs: []ast.Expr{box(nil, line)}}
		decl.SetLine(line)
		return append(out, decl, set)
	}
	if len(s.Names) == 1 && len(s.Exprs) == 1 {
		if decls[0].boxed() {
			s.Exprs[0] = box(s.Exprs[0], line)
		} else if _, ok := s.Exprs[0].(*ast.FunctionExpr); ok {
			// A second name keeps the compiler from treating this as "local function".
			s.Names = []string{s.Names[0], hiddenSpare}
		}
		return append(out, s)
	}
	return append(append(out, s), boxes(s.Names, decls, line)...)
}

// definition rewrites "function a.b:c() end".
func (w *rewriter) definition(s *ast.FuncDefStmt) ast.Stmt {
	var names []string
	if s.Name.Method != "" {
		names = append(names, "self")
	}
	w.body(s.Func, append(names, s.Func.ParList.Names...))
	if s.Name.Receiver != nil {
		s.Name.Receiver = w.value(s.Name.Receiver)
		return s
	}
	target := w.target(s.Name.Func)
	if _, wasIdent := s.Name.Func.(*ast.IdentExpr); wasIdent && target != s.Name.Func {
		set := &ast.AssignStmt{Lhs: []ast.Expr{target}, Rhs: []ast.Expr{s.Func}}
		set.SetLine(s.Line())
		set.SetLastLine(s.LastLine())
		return set
	}
	s.Name.Func = target
	return s
}

func (w *rewriter) body(f *ast.FunctionExpr, params []string) {
	outerReturnsReply := w.returnsReply
	w.returnsReply = false
	var prologue []ast.Stmt
	if decls := w.decls[f]; f.ParList.HasVargs && decls[len(params)].used {
		params = append(params[:len(params):len(params)], "arg")
		prologue = append(prologue, &ast.FuncCallStmt{Expr: call(helperAllocated, f.Line(), ident("arg", f.Line()))})
		prologue[0].SetLine(f.Line())
	}
	f.Stmts = append(append(prologue, boxes(params, w.decls[f], f.Line())...), w.stmts(f.Stmts)...)
	w.returnsReply = outerReturnsReply
}

// bound rewrites a bound of a numeric for loop, which Lua converts to a number if it is a string.
func (w *rewriter) bound(e ast.Expr, boundName string) ast.Expr {
	if e == nil {
		return nil
	}
	e = w.value(e)
	switch e.(type) {
	case *ast.NumberExpr, *ast.UnaryLenOpExpr, *ast.ArithmeticOpExpr:
		return e
	}
	text := &ast.StringExpr{Value: boundName}
	text.SetLine(e.Line())
	return call(helperNumber, e.Line(), e, text)
}
