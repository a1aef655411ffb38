package codegen

import (
	"math"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/syntax"
)

var (
	unaryOps      = map[string]lua.Op{"-": lua.OpNegate, "not": lua.OpNot, "#": lua.OpLength}
	arithmeticOps = map[string]lua.Op{
		"+": lua.OpAdd, "-": lua.OpSub, "*": lua.OpMul, "/": lua.OpDiv, "%": lua.OpMod, "^": lua.OpPow,
	}
	// comparisons holds, for each operator, the operations for two registers and for a register and a constant.
	comparisons = map[string]struct {
		registers, constant lua.Op
		swapped, negated    bool // The operands are swapped only if both are in registers.
	}{
		"==": {registers: lua.OpEqual, constant: lua.OpEqualK},
		"~=": {registers: lua.OpEqual, constant: lua.OpEqualK, negated: true},
		"<":  {registers: lua.OpLess, constant: lua.OpLessK},
		"<=": {registers: lua.OpLessEqual, constant: lua.OpLessEqualK},
		">":  {registers: lua.OpLess, constant: lua.OpGreaterK, swapped: true},
		">=": {registers: lua.OpLessEqual, constant: lua.OpGreaterEqualK, swapped: true},
	}
)

func isLogical(e *syntax.Binary) bool { return e.Operator == "and" || e.Operator == "or" }

func isComparison(e *syntax.Binary) bool {
	_, ok := comparisons[e.Operator]
	return ok
}

func (f *function) unary(e *syntax.Unary, dst int) {
	operand := f.register(e.Operand)
	f.line = e.Line
	if e.Operator != "not" {
		f.describe(operand, e.Operand)
	}
	f.emit(unaryOps[e.Operator], dst, operand, 0, 0)
}

// binary evaluates e into dst. The argument free is the value that f.free had when evaluate was called.
func (f *function) binary(e *syntax.Binary, dst, free int) {
	var target label
	switch {
	case isLogical(e):
		f.branchWithValue(e.Left, e.Operator == "or", dst, &target)
		f.free = free
		f.evaluate(e.Right, dst)
		f.bind(target)
	case isComparison(e):
		f.compare(e, true, &target)
		f.emit(lua.OpBool, dst, 0, 0, 1)
		f.bind(target)
		f.emit(lua.OpBool, dst, 1, 0, 0)
	case e.Operator == "..":
		f.concat(e, dst)
	default:
		f.arithmetic(e, dst)
	}
}

func (f *function) arithmetic(e *syntax.Binary, dst int) {
	op := arithmeticOps[e.Operator]
	var left, right, x int
	_, leftIsNumber := syntax.ConstantOf[float64](e.Left)
	switch n, rightIsNumber := syntax.ConstantOf[float64](e.Right); {
	case rightIsNumber && leftIsNumber:
		op, x = op-lua.OpAdd+lua.OpAddK, f.constant(n)
		left = f.register(e.Left)
	case rightIsNumber:
		op, left = op-lua.OpAdd+lua.OpAddK, f.register(e.Left)
		x = f.constant(n)
	case leftIsNumber: // Lua adds this constant after those of the right operand, which matters for the sign of zero.
		right = f.register(e.Right)
		left = f.register(e.Left)
	default:
		left, right = f.operands(e.Left, e.Right)
	}
	f.line = e.Line
	f.describe(left, e.Left)
	f.describe(right, e.Right)
	f.emit(op, dst, left, right, x)
}

// concat compiles a whole chain of concatenations to one instruction.
func (f *function) concat(e *syntax.Binary, dst int) {
	parts := []syntax.Expr{e.Left}
	for next, ok := e.Right.(*syntax.Binary); ok && next.Operator == ".."; next, ok = e.Right.(*syntax.Binary) {
		e, parts = next, append(parts, next.Left)
	}
	parts = append(parts, e.Right)
	first := f.free
	for _, part := range parts {
		f.push(part)
	}
	f.line = e.Line
	for i, part := range parts {
		f.describe(first+i, part)
	}
	f.emit(lua.OpConcat, dst, first, f.free-1, 0)
}

// compare jumps to target if the result of a comparison equals jumpIf.
func (f *function) compare(e *syntax.Binary, jumpIf bool, target *label) {
	c := comparisons[e.Operator]
	op := c.registers
	var left, right int
	constant, isConstant := e.Right.(*syntax.Constant)
	if _, isNumber := syntax.ConstantOf[float64](e.Right); isNumber || isConstant && op == lua.OpEqual {
		if left, right = f.register(e.Left), f.constant(constant.Value); right <= math.MaxUint8 {
			op = c.constant
		} else {
			right = f.push(constant)
		}
	} else {
		left, right = f.operands(e.Left, e.Right)
	}
	if c.swapped && op == c.registers {
		left, right = right, left
	}
	f.line = e.Line
	f.jump(op, left, right, jumpIf != c.negated, target)
}

// branch jumps to target if the truth of e equals jumpIf, and falls through otherwise.
func (f *function) branch(e syntax.Expr, jumpIf bool, target *label) {
	free := f.free
	unary, _ := e.(*syntax.Unary)
	binary, _ := e.(*syntax.Binary)
	constant, _ := e.(*syntax.Constant)
	switch {
	case unary != nil && unary.Operator == "not":
		f.branch(unary.Operand, !jumpIf, target)
	case binary != nil && isLogical(binary):
		var skip label
		if (binary.Operator == "or") == jumpIf {
			f.branch(binary.Left, jumpIf, target)
		} else {
			f.branch(binary.Left, !jumpIf, &skip)
		}
		f.branch(binary.Right, jumpIf, target)
		f.bind(skip)
	case binary != nil && isComparison(binary):
		f.compare(binary, jumpIf, target)
	case constant == nil:
		f.jump(lua.OpTest, f.register(e), 0, jumpIf, target)
	case constant.Truthy() == jumpIf:
		f.constant(constant.Value) // Lua adds the constant, which matters for the sign of zero.
		f.skipTo(target)
	}
	f.free = free
}

// branchWithValue emits the same jump as branch, and also stores the value of e in dst when the jump is taken.
func (f *function) branchWithValue(e syntax.Expr, jumpIf bool, dst int, target *label) {
	free := f.free
	if binary, ok := e.(*syntax.Binary); ok && isLogical(binary) {
		var skip label
		if (binary.Operator == "or") == jumpIf {
			f.branchWithValue(binary.Left, jumpIf, dst, target)
		} else {
			f.branch(binary.Left, !jumpIf, &skip)
		}
		f.branchWithValue(binary.Right, jumpIf, dst, target)
		f.bind(skip)
	} else if constant, ok := e.(*syntax.Constant); !ok || constant.Truthy() == jumpIf {
		f.jump(lua.OpTestSet, dst, f.register(e), jumpIf, target)
	}
	f.free = free
}
