package codegen

import (
	"fmt"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// allValues is a value count that is known only at run time. Instructions encode a count plus one, so it is encoded as
// 0.
const allValues = -1

// largeClosure is the upvalue count above which a new closure is reported to Runtime.Allocated.
const largeClosure = 32

// literal returns the value of e if it is a literal, and nil otherwise.
func (f *function) literal(e ast.Expr) lua.LValue {
	switch e := e.(type) {
	case *ast.NumberExpr:
		return lua.LNumber(f.ParseNumber(e.Value))
	case *ast.StringExpr:
		return lua.LString(e.Value)
	case *ast.NilExpr:
		return lua.LNil
	case *ast.TrueExpr:
		return lua.LTrue
	case *ast.FalseExpr:
		return lua.LFalse
	}
	return nil
}

// push evaluates e into a new register.
func (f *function) push(e ast.Expr) int {
	r := f.reserve(1)
	f.evaluate(e, r)
	return r
}

// register returns a register that holds the value of e. If e is a local variable, this is the variable's register.
// Otherwise e is evaluated into a new register.
func (f *function) register(e ast.Expr) int {
	if v := f.local(e); v != nil {
		return v.register
	}
	return f.push(e)
}

// operand returns an instruction operand for e: a constant if e is a literal, and a register otherwise.
func (f *function) operand(e ast.Expr) int {
	if v := f.literal(e); v != nil {
		return f.constantOperand(f.constant(v))
	}
	return f.register(e)
}

// isOpen reports whether e is a call or "..." that can yield any number of values when it ends a list.
func isOpen(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		return !e.AdjustRet
	case *ast.Comma3Expr:
		return !e.AdjustRet
	}
	return false
}

// pushResults evaluates a call or "..." into count new registers. If count is allValues, no registers are reserved.
//
// The virtual machine clears every register above the results, so the results must occupy the last registers in use.
func (f *function) pushResults(e ast.Expr, count int) {
	if call, ok := e.(*ast.FuncCallExpr); ok {
		f.call(call, lua.OP_CALL, count)
		return
	}
	f.usesVarargs = true
	f.emit(lua.OP_VARARG, f.reserve(max(count, 0)), count+1, 0)
}

// pushAll evaluates a list into new registers and returns the number of values, which may be allValues.
func (f *function) pushAll(list []ast.Expr) int {
	moves := f.pc() // where the current run of local variables begins
	for i, e := range list {
		if f.local(e) != nil {
			f.push(e)
			continue
		}
		if f.mergeMoves(moves); i == len(list)-1 && isOpen(e) {
			f.pushResults(e, allValues)
			return allValues
		}
		f.push(e)
		moves = f.pc()
	}
	f.mergeMoves(moves)
	return len(list)
}

// pushExactly evaluates a list, adjusts it to count values in new registers, and returns the first register.
func (f *function) pushExactly(list []ast.Expr, count int) int {
	first := f.free
	for i, e := range list {
		if i == len(list)-1 && isOpen(e) {
			f.pushResults(e, max(count-i, 0))
		} else {
			f.push(e)
		}
	}
	if missing := first + count - f.free; missing > 0 {
		f.emit(lua.OP_LOADNIL, f.reserve(missing), first+count-1, 0)
	}
	f.free = first + count
	return first
}

// evaluate stores the value of e in dst, which must be reserved. If dst holds a local variable, it is written last, so
// e may refer to that variable.
func (f *function) evaluate(e ast.Expr, dst int) {
	free := f.free
	if dst == free-1 && dst >= len(f.locals) {
		f.free-- // The register holds nothing yet, so it can also hold the first intermediate value.
	}
	f.line = max(e.Line(), 1)
	switch e := e.(type) {
	case *ast.NumberExpr, *ast.StringExpr:
		f.emitWide(lua.OP_LOADK, dst, f.constant(f.literal(e)))
	case *ast.NilExpr:
		f.emit(lua.OP_LOADNIL, dst, dst, 0)
	case *ast.TrueExpr:
		f.emit(lua.OP_LOADBOOL, dst, 1, 0)
	case *ast.FalseExpr:
		f.emit(lua.OP_LOADBOOL, dst, 0, 0)
	case *ast.IdentExpr:
		f.loadName(e.Value, dst)
	case *ast.AttrGetExpr:
		f.getField(e, dst)
	case *ast.FuncCallExpr, *ast.Comma3Expr:
		f.pushResults(e, 1)
		f.move(dst, f.free-1)
	case *ast.TableExpr:
		f.move(dst, f.pushTable(e))
	case *ast.FunctionExpr:
		f.free = free
		f.closure(e, dst, false)
	default:
		f.operator(e, dst, free)
	}
	f.free = free
}

// operator evaluates the operator expression e into dst. The argument free is the value of f.free when evaluate was
// called.
func (f *function) operator(e ast.Expr, dst, free int) {
	unary := func(op int, operand ast.Expr) {
		r := f.register(operand)
		f.line = e.Line()
		f.emit(op, dst, r, 0)
	}
	var target label
	switch e := e.(type) {
	case *ast.ArithmeticOpExpr:
		f.arithmetic(e, dst)
	case *ast.UnaryMinusOpExpr:
		unary(lua.OP_UNM, e.Expr)
	case *ast.UnaryNotOpExpr:
		unary(lua.OP_NOT, e.Expr)
	case *ast.UnaryLenOpExpr:
		unary(lua.OP_LEN, e.Expr)
	case *ast.RelationalOpExpr:
		f.branch(e, true, &target)
		f.emit(lua.OP_LOADBOOL, dst, 0, 1) // Load false and skip the next instruction.
		f.bind(target)
		f.emit(lua.OP_LOADBOOL, dst, 1, 0)
	case *ast.LogicalOpExpr:
		f.branchWithValue(e.Lhs, e.Operator == "or", dst, &target)
		f.free = free
		f.evaluate(e.Rhs, dst)
		f.bind(target)
	default:
		f.fail(fmt.Sprintf("unexpected expression %T", e))
	}
}

func (f *function) loadName(name string, dst int) {
	switch v := f.resolve(name); {
	case v == nil:
		f.emitWide(lua.OP_GETGLOBAL, dst, f.constant(lua.LString(name)))
	case v.owner == f:
		f.move(dst, v.register)
	default:
		f.emit(lua.OP_GETUPVAL, dst, f.upvalue(v), 0)
	}
}

func (f *function) getField(e *ast.AttrGetExpr, dst int) {
	op := lua.OP_GETTABLE
	if _, ok := e.Key.(*ast.StringExpr); ok {
		op = lua.OP_GETTABLEKS
	}
	table, key := f.register(e.Object), f.operand(e.Key)
	f.line = e.Line()
	f.emit(op, dst, table, key)
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// branch jumps to target if the truth of e equals jumpIf, and falls through otherwise.
func (f *function) branch(e ast.Expr, jumpIf bool, target *label) {
	free := f.free
	switch e := e.(type) {
	case *ast.UnaryNotOpExpr:
		f.branch(e.Expr, !jumpIf, target)
	case *ast.LogicalOpExpr:
		var skip label
		if (e.Operator == "or") == jumpIf {
			f.branch(e.Lhs, jumpIf, target)
		} else {
			f.branch(e.Lhs, !jumpIf, &skip)
		}
		f.branch(e.Rhs, jumpIf, target)
		f.bind(skip)
	case *ast.RelationalOpExpr:
		f.compare(e, jumpIf)
		f.jump(target)
	default:
		if v := f.literal(e); v == nil {
			f.emit(lua.OP_TEST, f.register(e), 0, boolToInt(jumpIf))
			f.jump(target)
		} else if lua.LVAsBool(v) == jumpIf {
			f.constant(v) // Lua adds the literal to the constant table, which matters for the sign of zero.
			f.jump(target)
		}
	}
	f.free = free
}

// branchWithValue emits the same jump as branch, and also stores the value of e in dst when the jump is taken.
func (f *function) branchWithValue(e ast.Expr, jumpIf bool, dst int, target *label) {
	free := f.free
	if logical, ok := e.(*ast.LogicalOpExpr); ok {
		var skip label
		if (logical.Operator == "or") == jumpIf {
			f.branchWithValue(logical.Lhs, jumpIf, dst, target)
		} else {
			f.branch(logical.Lhs, !jumpIf, &skip)
		}
		f.branchWithValue(logical.Rhs, jumpIf, dst, target)
		f.bind(skip)
	} else if v := f.literal(e); v == nil || lua.LVAsBool(v) == jumpIf {
		f.emit(lua.OP_TESTSET, dst, f.register(e), boolToInt(jumpIf))
		f.jump(target)
	}
	f.free = free
}

// compare emits an instruction that skips the next one unless the result of the comparison equals jumpIf.
func (f *function) compare(e *ast.RelationalOpExpr, jumpIf bool) {
	a, b := f.operand(e.Lhs), f.operand(e.Rhs)
	f.line = e.Line()
	switch e.Operator {
	case "==":
		f.emit(lua.OP_EQ, boolToInt(jumpIf), a, b)
	case "~=":
		f.emit(lua.OP_EQ, boolToInt(!jumpIf), a, b)
	case "<":
		f.emit(lua.OP_LT, boolToInt(jumpIf), a, b)
	case ">":
		f.emit(lua.OP_LT, boolToInt(jumpIf), b, a)
	case "<=":
		f.emit(lua.OP_LE, boolToInt(jumpIf), a, b)
	default:
		f.emit(lua.OP_LE, boolToInt(jumpIf), b, a)
	}
}

// call emits a call that stores its results in new registers. If results is allValues, no registers are reserved.
func (f *function) call(e *ast.FuncCallExpr, op, results int) {
	base, name := f.free, e.Method
	if e.Func != nil {
		f.push(e.Func)
		name = calleeName(e.Func)
	} else {
		receiver, method := f.register(e.Receiver), f.constantOperand(f.constant(lua.LString(name)))
		f.line, f.free = e.Line(), base
		f.emit(lua.OP_SELF, f.reserve(2), receiver, method)
	}
	arguments := f.pushAll(e.Args)
	if arguments != allValues {
		arguments = f.free - base - 1
	}
	f.line, f.free = e.Line(), base
	f.proto.DbgCalls = append(f.proto.DbgCalls, lua.DbgCall{Pc: f.pc(), Name: name})
	f.emit(op, base, arguments+1, results+1)
	f.reserve(max(results, 0))
}

// calleeName returns the name of a called function, for use in error messages.
func calleeName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.IdentExpr:
		return e.Value
	case *ast.AttrGetExpr:
		if key, ok := e.Key.(*ast.StringExpr); ok {
			return key.Value
		}
	}
	return "?"
}

// pushTable evaluates a table constructor into a new register.
func (f *function) pushTable(e *ast.TableExpr) int {
	items := 0
	for _, field := range e.Fields {
		items += boolToInt(field.Key == nil)
	}
	table, batch := f.reserve(1), 1
	f.emit(lua.OP_NEWTABLE, table, min(items, maxOperand), min(len(e.Fields)-items, maxOperand))
	store := func(count int) {
		if batch <= maxOperand {
			f.emit(lua.OP_SETLIST, table, count, batch)
		} else {
			f.emit(lua.OP_SETLIST, table, count, 0)
			f.emitWord(uint32(batch))
		}
		f.free, batch = table+1, batch+1
	}
	for i, field := range e.Fields {
		if f.free-table-1 == lua.FieldsPerFlush {
			store(lua.FieldsPerFlush)
		}
		f.flushSlowPaths()
		switch free := f.free; {
		case field.Key != nil:
			key, value := f.operand(field.Key), f.operand(field.Value)
			f.setField(table, field.Key, key, value, field.Value.Line())
			f.free = free
		case i == len(e.Fields)-1 && isOpen(field.Value):
			f.pushResults(field.Value, allValues)
			store(0)
			f.reportAllocation(table)
		default:
			f.push(field.Value)
		}
	}
	if pending := f.free - table - 1; pending > 0 {
		store(pending)
	}
	return table
}

// closure compiles a function and creates its closure in a reserved register.
func (f *function) closure(e *ast.FunctionExpr, dst int, method bool) {
	inner := f.compileFunction(f, e, method)
	if f.line = e.Line(); len(f.proto.FunctionPrototypes) > maxIndex {
		f.failLimit(maxIndex, "functions")
	}
	f.emitWide(lua.OP_CLOSURE, dst, len(f.proto.FunctionPrototypes))
	f.proto.FunctionPrototypes = append(f.proto.FunctionPrototypes, inner.finish())
	captures := false
	for _, v := range inner.upvalues {
		if v.owner == f {
			captures = true
			f.emit(lua.OP_MOVE, 0, v.register, 0)
		} else {
			f.emit(lua.OP_GETUPVAL, 0, f.upvalue(v), 0)
		}
	}
	// Captured variables never change, so the closure can copy their values immediately. This also keeps the list of
	// open upvalues empty, which matters because the virtual machine searches that list on every return.
	if captures {
		f.emit(lua.OP_CLOSE, 0, 0, 0)
	}
	if len(inner.upvalues) > largeClosure {
		f.reportAllocation(dst)
	}
}

func (f *function) reportAllocation(value int) {
	base := f.reserve(2)
	f.loadName(f.Allocated, base)
	f.move(base+1, value)
	f.emit(lua.OP_CALL, base, 2, 1)
	f.free = base
}
