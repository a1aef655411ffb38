package script

import (
	"strconv"

	"github.com/yuin/gopher-lua/ast"
)

func (w *rewriter) values(list []ast.Expr) {
	for i, e := range list {
		list[i] = w.value(e)
	}
}

// value rewrites an expression and returns its replacement.
func (w *rewriter) value(e ast.Expr) ast.Expr {
	switch e := e.(type) {
	case *ast.IdentExpr:
		if w.uses[e].boxed() {
			return cell(e)
		}
		return w.direct(e)
	case *ast.AttrGetExpr:
		if d := w.direct(e); d != e {
			return d
		}
		e.Object, e.Key = w.value(e.Object), w.value(e.Key)
	case *ast.TableExpr:
		w.table(e)
	case *ast.FuncCallExpr:
		if e.Func != nil {
			e.Func = w.value(e.Func)
		} else {
			e.Receiver = w.value(e.Receiver)
		}
		w.values(e.Args)
	case *ast.FunctionExpr:
		w.body(e, e.ParList.Names)
	case *ast.StringConcatOpExpr:
		return w.concat(e)
	case *ast.UnaryLenOpExpr:
		if e.Expr = w.value(e.Expr); w.metatables { // gopher-lua would call __len, which Lua 5.1 ignores for tables.
			return call(helperLength, e.Line(), single(e.Expr))
		}
	default:
		w.operands(e)
		return fold(e)
	}
	return e
}

func (w *rewriter) operands(e ast.Expr) {
	switch e := e.(type) {
	case *ast.LogicalOpExpr:
		e.Lhs, e.Rhs = w.value(e.Lhs), w.value(e.Rhs)
	case *ast.RelationalOpExpr:
		e.Lhs, e.Rhs = w.value(e.Lhs), w.value(e.Rhs)
	case *ast.ArithmeticOpExpr:
		e.Lhs, e.Rhs = w.value(e.Lhs), w.value(e.Rhs)
	case *ast.UnaryMinusOpExpr:
		e.Expr = w.value(e.Expr)
	case *ast.UnaryNotOpExpr:
		e.Expr = w.value(e.Expr)
	}
}

// concat turns a..b..c into a helper call, so that the result is charged for and numbers are formatted as in Lua.
func (w *rewriter) concat(e *ast.StringConcatOpExpr) ast.Expr {
	operand := func(e ast.Expr, n int) ast.Expr {
		w.varNames.add(e.Line(), 'k', strconv.Itoa(n), w.describe(e))
		return single(w.value(e))
	}
	args := []ast.Expr{operand(e.Lhs, 0)}
	rest := e.Rhs
	for {
		next, ok := rest.(*ast.StringConcatOpExpr)
		if !ok || len(args) == maxConcat {
			break
		}
		args = append(args, operand(next.Lhs, len(args)))
		rest = next.Rhs
	}
	args = append(args, operand(rest, len(args)))
	return call(helperConcat, e.Line(), args...)
}

// single makes an expression yield exactly one value, even as a last argument.
func single(e ast.Expr) ast.Expr {
	switch v := e.(type) {
	case *ast.FuncCallExpr:
		v.AdjustRet = true
	case *ast.Comma3Expr:
		v.AdjustRet = true
	}
	return e
}

func (w *rewriter) table(t *ast.TableExpr) {
	for _, f := range t.Fields {
		if f.Key != nil {
			f.Key = w.value(f.Key)
			if isComputedKey(f.Key) {
				f.Key = call(helperKey, f.Key.Line(), nilExpr(f.Key), single(f.Key))
			}
		}
		if f.Value = w.value(f.Value); returnsOneValue(f.Value) {
			single(f.Value) // The constructor's size is then known, so it need not call helperAllocated.
		}
	}
}

func nilExpr(original ast.Expr) ast.Expr {
	n := &ast.NilExpr{}
	n.SetLine(original.Line())
	return n
}

// isComputedKey reports whether key might be a large integer. Assigning to such a key can grow the table's array by
// many slots at once.
func isComputedKey(key ast.Expr) bool {
	switch key.(type) {
	case *ast.StringExpr, *ast.NilExpr, *ast.TrueExpr, *ast.FalseExpr:
		return false
	}
	return !smallLiteral(key)
}

// mayGrowTable reports whether the assignment to target needs helperKey.
func (w *rewriter) mayGrowTable(target *ast.AttrGetExpr) bool {
	if !isComputedKey(target.Key) {
		return false
	}
	if w.metatables { // __newindex may redirect the assignment to another table.
		return true
	}
	if w.sequential[target] {
		return w.bindingOf(target.Key).assigned || w.bindingOf(target.Object).assigned
	}
	return !isAppend(target)
}

// isAppend reports whether target has the form t[#t+1].
func isAppend(target *ast.AttrGetExpr) bool {
	sum, ok := target.Key.(*ast.ArithmeticOpExpr)
	if !ok || sum.Operator != "+" || !smallLiteral(sum.Rhs) {
		return false
	}
	length, ok := sum.Lhs.(*ast.UnaryLenOpExpr)
	if !ok {
		return false
	}
	operand, ok1 := length.Expr.(*ast.IdentExpr)
	obj, ok2 := target.Object.(*ast.IdentExpr)
	return ok1 && ok2 && operand.Value == obj.Value
}

// target rewrites the target of an assignment.
func (w *rewriter) target(e ast.Expr) ast.Expr {
	switch e := e.(type) {
	case *ast.IdentExpr:
		if w.uses[e].boxed() {
			return cell(e)
		}
	case *ast.AttrGetExpr:
		e.Object, e.Key = w.value(e.Object), w.value(e.Key)
	}
	return e
}

func (w *rewriter) assignment(s *ast.AssignStmt) ast.Stmt {
	if len(s.Lhs) > 1 {
		return w.assignMany(s)
	}
	get, ok := s.Lhs[0].(*ast.AttrGetExpr)
	needsKeyCheck := ok && w.mayGrowTable(get)
	s.Lhs[0] = w.target(s.Lhs[0])
	w.values(s.Rhs)
	if !needsKeyCheck {
		return s
	}
	if obj, ok := get.Object.(*ast.IdentExpr); ok {
		get.Key = call(helperKey, get.Line(), ident(obj.Value, get.Line()), single(get.Key))
		return s
	}
	first := hoist(get)
	get.Key = call(helperKey, get.Line(), ident(hiddenTable, get.Line()), single(get.Key))
	return block(s, first, s)
}

// assignMany rewrites a multiple assignment to evaluate everything into locals first. Otherwise, for a,b = b,a, the
// compiler would overwrite a before reading it.
func (w *rewriter) assignMany(s *ast.AssignStmt) ast.Stmt {
	line := s.Line()
	var stmts []ast.Stmt
	values := &ast.LocalAssignStmt{Names: nil, Exprs: s.Rhs}
	values.SetLine(line)
	values.SetLastLine(s.LastLine())
	needsKeyCheck := make([]bool, len(s.Lhs))
	for i, lhs := range s.Lhs {
		if get, ok := lhs.(*ast.AttrGetExpr); ok {
			needsKeyCheck[i] = w.mayGrowTable(get)
		}
		s.Lhs[i] = w.target(lhs)
		values.Names = append(values.Names, "\x01value"+strconv.Itoa(i))
	}
	w.values(s.Rhs)
	for i, lhs := range s.Lhs {
		get, ok := lhs.(*ast.AttrGetExpr)
		if !ok {
			continue
		}
		table, key := hiddenTable+strconv.Itoa(i), "\x01index"+strconv.Itoa(i)
		target := &ast.LocalAssignStmt{
			Names: []string{table, key},
			Exprs: []ast.Expr{single(get.Object), single(get.Key)},
		}
		target.SetLine(line)
		stmts = append(stmts, target)
		get.Object, get.Key = ident(table, line), ident(key, line)
		if needsKeyCheck[i] {
			get.Key = call(helperKey, line, ident(table, line), get.Key)
		}
	}
	stmts = append(stmts, values)
	for i := len(s.Lhs) - 1; i >= 0; i-- {
		set := &ast.AssignStmt{Lhs: s.Lhs[i : i+1], Rhs: []ast.Expr{ident(values.Names[i], line)}}
		set.SetLine(line)
		set.SetLastLine(s.LastLine())
		stmts = append(stmts, set)
	}
	return block(s, stmts...)
}

// block returns a do ... end block that replaces the original statement.
func block(original ast.Stmt, stmts ...ast.Stmt) ast.Stmt {
	b := &ast.DoBlockStmt{Stmts: stmts}
	b.SetLine(original.Line())
	b.SetLastLine(original.LastLine())
	return b
}

// hoist moves the table of an assignment into a local, so that it is evaluated only once.
func hoist(get *ast.AttrGetExpr) ast.Stmt {
	local := &ast.LocalAssignStmt{
		Names: []string{hiddenTable},
		Exprs: []ast.Expr{single(get.Object)},
	}
	local.SetLine(get.Line())
	local.SetLastLine(get.Line())
	get.Object = ident(hiddenTable, get.Line())
	return local
}
