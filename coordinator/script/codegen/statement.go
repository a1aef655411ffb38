package codegen

import (
	"fmt"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

func (f *function) statements(list []ast.Stmt) {
	for _, s := range list {
		f.line = s.Line()
		f.statement(s)
		f.free = len(f.locals)
		f.flushSlowPaths()
	}
}

func (f *function) block(list []ast.Stmt) {
	outer := len(f.locals)
	f.statements(list)
	f.closeScope(outer)
}

// loopBody compiles statements in which break jumps to end.
func (f *function) loopBody(list []ast.Stmt, end *label) {
	outer := f.breaks
	f.breaks = end
	f.statements(list)
	f.breaks = outer
}

func (f *function) statement(s ast.Stmt) {
	switch s := s.(type) {
	case *ast.AssignStmt:
		f.assign(s.Lhs[0], s.Rhs)
	case *ast.LocalAssignStmt:
		f.localStatement(s)
	case *ast.FuncCallStmt:
		f.call(s.Expr.(*ast.FuncCallExpr), lua.OP_CALL, 0)
	case *ast.FuncDefStmt:
		f.definition(s)
	case *ast.DoBlockStmt:
		f.block(s.Stmts)
	case *ast.IfStmt:
		f.ifStatement(s)
	case *ast.WhileStmt:
		f.whileLoop(s)
	case *ast.RepeatStmt:
		f.repeatLoop(s)
	case *ast.NumberForStmt:
		f.numericFor(s)
	case *ast.GenericForStmt:
		f.genericFor(s)
	case *ast.BreakStmt:
		f.jump(f.breaks)
	case *ast.ReturnStmt:
		f.returnStatement(s)
	default:
		f.fail(fmt.Sprintf("unexpected statement %T", s))
	}
}

func (f *function) localStatement(s *ast.LocalAssignStmt) {
	if len(s.Names) == 1 && len(s.Exprs) == 1 {
		if e, ok := s.Exprs[0].(*ast.FunctionExpr); ok { // "local function" is in scope in its own body.
			f.reserve(1)
			f.closure(e, f.declare(s.Names[0]).register, false)
			return
		}
	}
	if len(f.locals)+len(s.Names) > maxLocals {
		f.failLimit(maxLocals, "local variables")
	}
	f.pushExactly(s.Exprs, len(s.Names))
	for _, name := range s.Names {
		f.declare(name)
	}
}

// assign evaluates all values and assigns the first one to target.
func (f *function) assign(target ast.Expr, values []ast.Expr) {
	value := func() int {
		if len(values) == 1 {
			return f.operand(values[0])
		}
		return f.pushExactly(values, 1)
	}
	if get, ok := target.(*ast.AttrGetExpr); ok {
		table, key := f.register(get.Object), f.operand(get.Key)
		f.setField(table, get.Key, key, value(), get.Line())
		return
	}
	name := target.(*ast.IdentExpr).Value
	switch v := f.resolve(name); {
	case v == nil:
		r := f.pushExactly(values, 1)
		f.line = target.Line()
		f.emitWide(lua.OP_SETGLOBAL, r, f.constant(lua.LString(name)))
	case v.owner != f:
		f.fail("assignment to an upvalue that is not boxed")
	case len(values) == 1:
		f.evaluate(values[0], v.register)
	default:
		f.move(v.register, value())
	}
}

func (f *function) setField(table int, keyExpr ast.Expr, key, value, line int) {
	op := lua.OP_SETTABLE
	if _, ok := keyExpr.(*ast.StringExpr); ok {
		op = lua.OP_SETTABLEKS
	}
	f.line = line
	f.emit(op, table, key, value)
}

func (f *function) definition(s *ast.FuncDefStmt) {
	if s.Name.Func != nil {
		f.assign(s.Name.Func, []ast.Expr{s.Func})
		return
	}
	name := &ast.StringExpr{Value: s.Name.Method}
	table, key, method := f.register(s.Name.Receiver), f.operand(name), f.reserve(1)
	f.closure(s.Func, method, true)
	f.setField(table, name, key, method, s.Line())
}

func (f *function) ifStatement(s *ast.IfStmt) {
	var elseLabel, end label
	f.branch(s.Condition, false, &elseLabel)
	if f.block(s.Then); len(s.Else) > 0 {
		f.jump(&end)
	}
	f.bind(elseLabel)
	f.block(s.Else)
	f.bind(end)
}

func (f *function) whileLoop(s *ast.WhileStmt) {
	var end label
	start, outer := f.pc(), len(f.locals)
	f.branch(s.Condition, false, &end)
	f.loopBody(s.Stmts, &end)
	f.closeScope(outer)
	f.line = lastLine(s)
	f.jumpBack(lua.OP_JMP, 0, start)
	f.bind(end)
}

func (f *function) repeatLoop(s *ast.RepeatStmt) {
	var loopStart, end label
	start, outer := f.pc(), len(f.locals)
	f.loopBody(s.Stmts, &end)
	f.branch(s.Condition, false, &loopStart)
	f.closeScope(outer)
	f.bindAt(loopStart, start)
	f.bind(end)
}

func (f *function) numericFor(s *ast.NumberForStmt) {
	base := f.push(s.Init)
	if f.push(s.Limit); s.Step != nil {
		f.push(s.Step)
	} else {
		f.emitWide(lua.OP_LOADK, f.reserve(1), f.constant(lua.LNumber(1)))
	}
	f.declare("(for index)")
	f.declare("(for limit)")
	f.declare("(for step)")
	f.line = s.Line()
	f.emitWide(lua.OP_FORPREP, base, 0)
	var end label
	body := f.pc()
	f.reserve(1)
	f.declare(s.Name).counter = !f.Assigned(s)
	f.loopBody(s.Stmts, &end)
	f.closeScope(base)
	f.bind(label{body - 1})
	f.line = s.Line()
	f.jumpBack(lua.OP_FORLOOP, base, body)
	f.bind(end)
}

func (f *function) genericFor(s *ast.GenericForStmt) {
	base := f.pushExactly(s.Exprs, 3)
	f.declare("(for generator)")
	f.declare("(for state)")
	f.declare("(for control)")
	var next, end label
	f.jump(&next)
	body := f.pc()
	for _, name := range s.Names {
		f.reserve(1)
		f.declare(name)
	}
	f.loopBody(s.Stmts, &end)
	f.closeScope(base)
	f.bind(next)
	f.line = s.Line()
	f.emit(lua.OP_TFORLOOP, base, 0, len(s.Names))
	f.jumpBack(lua.OP_JMP, 0, body)
	f.bind(end)
}

func (f *function) returnStatement(s *ast.ReturnStmt) {
	first, count := f.free, allValues
	var soleExpr ast.Expr
	if len(s.Exprs) == 1 {
		soleExpr = s.Exprs[0]
	}
	if call, ok := soleExpr.(*ast.FuncCallExpr); ok && !call.AdjustRet {
		f.call(call, lua.OP_TAILCALL, allValues)
	} else if v := f.local(soleExpr); v != nil {
		first, count = v.register, 1
	} else {
		count = f.pushAll(s.Exprs)
	}
	f.line = s.Line()
	f.emit(lua.OP_RETURN, first, count+1, 0)
}
