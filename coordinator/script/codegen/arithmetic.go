package codegen

import (
	"math"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// The virtual machine turns a result of negative zero into positive zero, because it caches the values of small
// integers. Scripts can see the difference in tostring(0 * -1) or in 1 / x. Each operation that can yield negative zero
// is therefore compiled with a comparison against zero, which branches to a slow path that recomputes the result. Slow
// paths are placed after the function's regular code, so that the common case takes no jump.

// instructions maps an operator to its opcode. It has only the operators that the virtual machine implements correctly,
// apart from the sign of zero.
var instructions = map[string]int{"+": lua.OP_ADD, "-": lua.OP_SUB, "*": lua.OP_MUL, "/": lua.OP_DIV}

// recompute maps an opcode to the function that its slow path calls with both operands. The functions are stateless, so
// they can be stored in the constant table.
var recompute = map[int]*lua.LFunction{
	lua.OP_ADD: recomputeWith(func(a, b lua.LNumber) lua.LNumber { return a + b }),
	lua.OP_SUB: recomputeWith(func(a, b lua.LNumber) lua.LNumber { return a - b }),
	lua.OP_MUL: recomputeWith(func(a, b lua.LNumber) lua.LNumber { return a * b }),
	lua.OP_DIV: recomputeWith(func(a, b lua.LNumber) lua.LNumber { return a / b }),
}

// recomputeWith returns a function that applies op to its first two arguments if both are numbers. Otherwise the
// function returns its last argument, which is the result that a metamethod has already computed.
func recomputeWith(op func(a, b lua.LNumber) lua.LNumber) *lua.LFunction {
	return &lua.LFunction{IsG: true, GFunction: func(L *lua.LState) int {
		a, aIsNumber := L.Get(1).(lua.LNumber)
		b, bIsNumber := L.Get(2).(lua.LNumber)
		if aIsNumber && bIsNumber {
			L.Push(op(a, b))
		}
		return 1
	}}
}

// slowPath describes an operation whose result may be negative zero.
type slowPath struct {
	entry         label
	op, dst, a, b int
	zero          int // an operand with the value zero
	operation     int // the position of the regular instruction
	resume        int // the position after the operation and its check
	free, line    int
}

func (f *function) arithmetic(e *ast.ArithmeticOpExpr, dst int) {
	op, native := instructions[e.Operator]
	if !native {
		f.helperOperation(e, dst)
		return
	}
	needsCheck, isMulOrDiv := f.mayBeNegativeZero(e, maxAnalysisDepth), op == lua.OP_MUL || op == lua.OP_DIV
	if needsCheck && isMulOrDiv && f.free == dst && dst < maxRegisters/2 {
		f.reserve(1) // The result must not overwrite an operand. Registers are plentiful, so use one to avoid a move.
	}
	p := slowPath{op: op, dst: dst, line: e.Line()}
	// Lua adds a left-hand literal to the constant table after the right operand, which matters for the sign of zero.
	if _, ok := e.Lhs.(*ast.NumberExpr); ok {
		p.b, p.a = f.operand(e.Rhs), f.operand(e.Lhs)
	} else {
		p.a, p.b = f.operand(e.Lhs), f.operand(e.Rhs)
	}
	if f.line = e.Line(); !needsCheck {
		f.emit(op, dst, p.a, p.b)
		return
	}
	if f.zero == 0 {
		f.zero = f.appendConstant(lua.LNumber(0)) + 1
	}
	if f.free == dst {
		f.reserve(1)
	}
	p.zero = f.constantOperand(f.zero - 1)
	if isMulOrDiv { // A product or quotient can underflow, so check the result instead of the operands.
		if dst == p.a || dst == p.b {
			p.dst = f.reserve(1)
		}
		f.emit(op, p.dst, p.a, p.b)
		f.emit(lua.OP_EQ, 1, p.dst, p.zero)
		f.jump(&p.entry)
	} else { // A sum or difference is negative zero only if both operands are zero.
		f.emit(lua.OP_EQ, 1, p.a, p.zero)
		f.jump(&p.entry)
		p.operation = f.pc()
		f.emit(op, dst, p.a, p.b)
	}
	p.resume, p.free = f.pc(), f.free
	f.slowPaths = append(f.slowPaths, p)
	f.move(dst, p.dst)
}

// helperOperation evaluates % or ^, which the virtual machine does not compute as Lua 5.1 does.
func (f *function) helperOperation(e *ast.ArithmeticOpExpr, dst int) {
	helper := f.Mod
	if e.Operator == "^" {
		helper = f.Pow
	}
	base := f.free
	if _, ok := e.Lhs.(*ast.NumberExpr); ok { // Add the constants in the same order as the arithmetic method does.
		f.reserve(2)
		f.push(e.Rhs)
		f.evaluate(e.Lhs, base+1)
	} else {
		if f.local(e.Lhs) != nil || base < maxRegisters/2 {
			f.reserve(1)
			f.push(e.Lhs)
		} else { // Reuse the register, so that a long chain of operators does not need one per operator.
			f.push(e.Lhs)
			f.move(f.reserve(1), base)
		}
		f.push(e.Rhs)
	}
	f.line = e.Line()
	f.loadName(helper, base)
	f.emit(lua.OP_CALL, base, 3, 2)
	f.move(dst, base)
}

// maxAnalysisDepth is how many levels of operands mayBeNegativeZero examines. The limit keeps compilation linear.
const maxAnalysisDepth = 3

// mayBeNegativeZero reports whether e may evaluate to negative zero. It is conservative, and returns true when in
// doubt.
func (f *function) mayBeNegativeZero(e ast.Expr, depth int) bool {
	switch e := e.(type) {
	case *ast.NumberExpr:
		return f.ParseNumber(e.Value) == 0 // A zero literal has the sign of the function's first zero constant.
	case *ast.UnaryLenOpExpr:
		return false
	case *ast.IdentExpr:
		v := f.visible[e.Value]
		return v == nil || !v.counter
	case *ast.ArithmeticOpExpr:
		if depth == 0 {
			return true
		}
		left := f.mayBeNegativeZero(e.Lhs, depth-1)
		n, constant := f.literal(e.Rhs).(lua.LNumber)
		switch e.Operator {
		case "+":
			return left && f.mayBeNegativeZero(e.Rhs, depth-1)
		case "-":
			return left && (!constant || n == 0)
		case "*":
			return left || !constant || n < 1 || math.IsInf(float64(n), 0)
		}
	}
	return true
}

// flushSlowPaths emits the pending slow paths at the current position if they might otherwise end up out of jump range.
func (f *function) flushSlowPaths() {
	const instructionsPerPath = 9
	if len(f.slowPaths) > 0 && f.pc()-f.slowPaths[0].resume+instructionsPerPath*len(f.slowPaths) > maxJump/4 {
		var after label
		f.jump(&after)
		f.emitSlowPaths()
		f.bind(after)
	}
}

func (f *function) emitSlowPaths() {
	for _, p := range f.slowPaths {
		f.bind(p.entry)
		f.line = p.line
		isMulOrDiv := p.op == lua.OP_MUL || p.op == lua.OP_DIV
		if !isMulOrDiv {
			f.emit(lua.OP_EQ, 0, p.b, p.zero)
			f.jumpBack(lua.OP_JMP, 0, p.operation)
		}
		f.emitWide(lua.OP_LOADK, p.free, f.constant(recompute[p.op]))
		f.move(p.free+1, p.a)
		if f.move(p.free+2, p.b); isMulOrDiv {
			f.move(p.free+3, p.dst)
		}
		f.emit(lua.OP_CALL, p.free, 3+boolToInt(isMulOrDiv), 2)
		f.move(p.dst, p.free)
		f.jumpBack(lua.OP_JMP, 0, p.resume)
	}
	f.slowPaths = f.slowPaths[:0]
}
