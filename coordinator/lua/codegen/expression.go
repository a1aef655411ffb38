package codegen

import (
	"math"
	"math/bits"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/syntax"
)

// push evaluates e into a new register.
func (f *function) push(e syntax.Expr) int {
	r := f.reserve(1)
	f.evaluate(e, r)
	return r
}

// register returns a register that holds the value of e. That is a new register, unless a variable holds the value.
func (f *function) register(e syntax.Expr) int {
	if v := f.local(e); v != nil && !inCell(v) {
		return f.registers[v]
	}
	return f.push(e)
}

// operands returns the registers of the two operands of one instruction. Lua 5.1 reads a local variable only when the
// instruction runs, so a call in the second operand can change the first.
func (f *function) operands(first, second syntax.Expr) (a, b int) {
	if f.local(first) != nil {
		b = f.register(second)
		return f.register(first), b
	}
	return f.register(first), f.register(second)
}

// pushResults evaluates a call or "..." into count new registers. If count is lua.Many, no registers are reserved.
func (f *function) pushResults(e syntax.Expr, count int) {
	if call, ok := e.(*syntax.Call); ok {
		f.call(call, lua.OpCall, count)
	} else {
		f.emit(lua.OpVarargs, f.reserve(max(count, 0)), count+1, 0, 0)
	}
}

// pushAll evaluates a list into new registers and returns the number of values, which may be lua.Many.
func (f *function) pushAll(list []syntax.Expr) int {
	for i, e := range list {
		if i == len(list)-1 && syntax.IsOpen(e) {
			f.pushResults(e, lua.Many)
			return lua.Many
		}
		f.push(e)
	}
	return len(list)
}

// pushExactly evaluates a list, adjusts it to count values in new registers, and returns the first register.
func (f *function) pushExactly(list []syntax.Expr, count int) int {
	first := f.free
	for i, e := range list {
		if i == len(list)-1 && syntax.IsOpen(e) {
			f.pushResults(e, max(count-i, 0))
		} else {
			f.push(e)
		}
	}
	if missing := first + count - f.free; missing > 0 {
		f.emit(lua.OpNil, f.reserve(missing), missing, 0, 0)
	}
	f.free = first + count
	return first
}

// evaluate stores the value of e in dst, which must be reserved. If dst holds a variable, it is written last, so e may
// refer to that variable.
func (f *function) evaluate(e syntax.Expr, dst int) {
	free := f.free
	if dst == free-1 && dst >= len(f.locals) {
		f.free-- // The register holds nothing yet, so it can also hold the first intermediate value.
	}
	switch e := e.(type) {
	case *syntax.Constant:
		f.loadConstant(e.Value, dst)
	case *syntax.Name:
		f.loadName(e, dst)
	case *syntax.Index:
		f.loadIndex(e, dst)
	case *syntax.First:
		f.pushResults(e.Values, 1)
		f.move(dst, f.free-1)
	case *syntax.Call, *syntax.Varargs:
		f.pushResults(e, 1)
		f.move(dst, f.free-1)
	case *syntax.Table:
		f.move(dst, f.pushTable(e))
	case *syntax.Function:
		f.closure(e, dst)
	case *syntax.Unary:
		f.unary(e, dst)
	case *syntax.Binary:
		f.binary(e, dst, free)
	}
	f.free = free
}

func (f *function) loadConstant(value any, dst int) {
	switch value := value.(type) {
	case nil:
		f.emit(lua.OpNil, dst, 1, 0, 0)
	case bool:
		f.emit(lua.OpBool, dst, boolToInt(value), 0, 0)
	default:
		f.emit(lua.OpConstant, dst, 0, 0, f.constant(value))
	}
}

func (f *function) loadName(e *syntax.Name, dst int) {
	switch v := e.Variable; {
	case v == nil:
		f.line = e.Line
		f.emit(lua.OpGetGlobal, dst, 0, 0, f.constant(e.Name))
	case v.Owner == f.source && inCell(v):
		f.emit(lua.OpGetCell, dst, f.registers[v], 0, 0)
	case v.Owner == f.source:
		f.move(dst, f.registers[v])
	case inCell(v):
		f.emit(lua.OpGetUpvalueCell, dst, f.upvalue(v), 0, 0)
	default:
		f.emit(lua.OpUpvalue, dst, f.upvalue(v), 0, 0)
	}
}

func (f *function) loadIndex(e *syntax.Index, dst int) {
	var op lua.Op
	var table, key, x int
	if name, ok := syntax.ConstantOf[string](e.Key); ok {
		op, table, x = lua.OpGetField, f.register(e.Table), f.constant(name)
	} else if n, _ := syntax.ConstantOf[float64](e.Key); 1 <= n && n <= math.MaxInt32 && n == math.Floor(n) {
		op, table, x = lua.OpGetItem, f.register(e.Table), int(n)
	} else {
		op = lua.OpGetIndex
		table, key = f.operands(e.Table, e.Key)
	}
	f.line = e.Line
	f.describe(table, e.Table)
	f.emit(op, dst, table, key, x)
}

// call emits a call that stores its results in new registers. If results is lua.Many, no registers are reserved.
func (f *function) call(e *syntax.Call, op lua.Op, results int) {
	base := f.free
	if e.Method == "" {
		f.push(e.Callee)
	} else {
		receiver := f.register(e.Callee)
		f.line, f.free = e.MethodLine, base
		f.describe(receiver, e.Callee)
		f.emit(lua.OpMethod, f.reserve(2), receiver, 0, f.constant(e.Method))
	}
	arguments := f.pushAll(e.Args)
	if arguments != lua.Many {
		arguments = f.free - base - 1
	}
	f.line, f.free = e.Line, base
	if e.Method == "" {
		f.describe(base, e.Callee)
	} else {
		f.describeAs(base, lua.OriginMethod, e.Method)
	}
	f.emit(op, base, arguments+1, results+1, 0)
	f.reserve(max(results, 0))
}

// elementsPerStore is how many elements a constructor collects before it stores them. Scripts can observe this number
// and the initial sizes of the table, so they are the same as in Lua 5.1.
const elementsPerStore = 50

// pushTable evaluates a table constructor into a new register.
func (f *function) pushTable(e *syntax.Table) int {
	table, stored := f.reserve(1), 0
	elements, fields := initialSizes(e)
	f.emit(lua.OpNewTable, table, fields, 0, elements)
	store := func(count int) {
		f.emit(lua.OpSetList, table, count+1, 0, stored)
		f.free, stored = table+1, stored+count
	}
	for i, field := range e.Fields {
		if f.free-table-1 == elementsPerStore {
			store(elementsPerStore)
		}
		switch free := f.free; {
		case field.Key != nil:
			f.setField(table, field)
			f.free = free
		case i == len(e.Fields)-1 && syntax.IsOpen(field.Value):
			f.pushResults(field.Value, lua.Many)
			store(lua.Many)
		default:
			f.push(field.Value)
		}
	}
	if pending := f.free - table - 1; pending > 0 {
		store(pending)
	}
	return table
}

// initialSizes returns the operands of lua.OpNewTable for a constructor.
func initialSizes(e *syntax.Table) (elements, fieldBits int) {
	fields := 0
	for i, field := range e.Fields {
		if field.Key != nil {
			fields++
		} else if i < len(e.Fields)-1 || !syntax.IsOpen(field.Value) {
			elements++
		}
	}
	if fields > 0 {
		fieldBits = 1 + bits.Len(uint(fields-1))
	}
	// Lua 5.1 encodes the number of elements with four significant bits, and rounds it up.
	unit := 1 << max(bits.Len(uint(elements))-4, 0)
	return (elements + unit - 1) &^ (unit - 1), fieldBits
}

func (f *function) setField(table int, field syntax.Field) {
	if name, ok := syntax.ConstantOf[string](field.Key); ok {
		value := f.register(field.Value)
		f.emit(lua.OpSetField, value, table, 0, f.constant(name))
		return
	}
	key, value := f.operands(field.Key, field.Value)
	f.line = field.Line
	f.emit(lua.OpSetIndex, value, table, key, 0)
}

// closure compiles a function and creates its closure in dst.
func (f *function) closure(e *syntax.Function, dst int) {
	inner := f.compile(e)
	inner.Captures = make([]lua.Capture, len(e.Upvalues))
	for i, v := range e.Upvalues {
		if v.Owner == f.source {
			inner.Captures[i] = lua.Capture{Index: uint8(f.registers[v])}
		} else {
			inner.Captures[i] = lua.Capture{IsUpvalue: true, Index: uint8(f.upvalue(v))}
		}
	}
	f.line = e.LastLine
	f.emit(lua.OpClosure, dst, 0, 0, len(f.proto.Functions))
	f.proto.Functions = append(f.proto.Functions, inner)
}
