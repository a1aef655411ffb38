package codegen

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// Per-function limits. The first two come from Lua, and the others follow from the instruction format.
const (
	maxLocals    = 200
	maxRegisters = 250
	maxUpvalues  = 255
	maxIndex     = 1<<18 - 1 // the largest index of a constant or an inner function
	maxJump      = 1<<17 - 1
	maxOperand   = 1<<9 - 1
	// constantBit marks an operand as the index of a constant instead of a register.
	constantBit = 1 << 8
)

// Runtime connects generated code with the interpreter that will run it.
type Runtime struct {
	// HelperPrefix is the prefix of all helper names. Helpers are upvalues of the main function, and all other
	// undeclared names are globals.
	HelperPrefix string
	// Mod and Pow name the helpers that implement the operators % and ^.
	Mod, Pow string
	// Allocated names the helper that is called with each new table or closure that may be large.
	Allocated string
	// Assigned reports whether the body of a loop assigns to the loop variable.
	Assigned func(loop *ast.NumberForStmt) bool
	// ParseNumber returns the value of a numeric literal.
	ParseNumber func(literal string) float64
}

// Error is a compile error, such as a function that exceeds a limit.
type Error struct {
	Line    int
	Message string
}

func (e *Error) Error() string { return fmt.Sprintf("%d: %s", e.Line, e.Message) }

// Compile returns the prototype of a chunk's main function. Its DbgUpvalues name the helpers that it needs as
// upvalues. The error is an *Error.
func Compile(main *ast.FunctionExpr, source string, runtime *Runtime) (proto *lua.FunctionProto, err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case *Error:
			err = r
		default:
			panic(r)
		}
	}()
	c := &chunk{Runtime: runtime, source: source, visible: map[string]*variable{}}
	return c.compileFunction(nil, main, false).finish(), nil
}

// chunk is the state that all functions of a chunk share.
type chunk struct {
	*Runtime
	source  string
	visible map[string]*variable // the innermost variable of each name
}

// variable is a local variable, or a helper if it has no owner.
type variable struct {
	name     string
	owner    *function
	register int
	shadowed *variable
	debug    *lua.DbgLocalInfo
	// counter is set if this is the variable of a numeric for loop and the body never assigns to it. Such a variable is
	// never negative zero.
	counter bool
}

// function is a function that is being compiled.
type function struct {
	*chunk
	parent *function
	proto  *lua.FunctionProto
	line   int // the source line of the next instructions to be emitted

	locals      []*variable // local i is in register i
	free        int         // the first register that holds neither a local nor a temporary value
	upvalues    []*variable
	arg         *variable // Lua 5.1's table of variable arguments, if the function has one
	usesVarargs bool

	// constants maps values to their indexes. As in Lua 5.1, 0 and -0 are one constant, with the sign that came first.
	constants map[lua.LValue]int
	zero      int // one more than the index of the constant used in zero checks, or 0 if there is none yet

	breaks    *label // the end of the innermost loop
	slowPaths []slowPath
}

func (c *chunk) compileFunction(parent *function, e *ast.FunctionExpr, method bool) *function {
	f := &function{chunk: c, parent: parent, line: e.Line(), constants: map[lua.LValue]int{}}
	f.proto = &lua.FunctionProto{SourceName: c.source, LineDefined: e.Line(), LastLineDefined: lastLine(e)}
	f.proto.NumUsedRegisters = 2
	if method {
		f.reserve(1)
		f.declare("self")
	}
	for _, name := range e.ParList.Names {
		f.reserve(1)
		f.declare(name)
	}
	f.proto.NumParameters = uint8(f.free)
	if e.ParList.HasVargs {
		f.proto.IsVarArg = lua.VarArgIsVarArg | lua.VarArgHasArg
		if f.reserve(1); parent == nil {
			f.declare("(arg)")
		} else {
			f.arg = f.declare("arg")
		}
	}
	f.statements(e.Stmts)
	f.line = lastLine(e)
	f.emit(lua.OP_RETURN, 0, 1, 0)
	f.emitSlowPaths()
	f.closeScope(0)
	return f
}

func lastLine(n ast.PositionHolder) int { return max(n.Line(), n.LastLine()) }

// stringConstantsOffset is the offset of FunctionProto.stringConstants. The virtual machine needs this field, but
// gopher-lua does not export it.
var stringConstantsOffset = func() uintptr {
	field, ok := reflect.TypeFor[lua.FunctionProto]().FieldByName("stringConstants")
	if !ok || field.Type != reflect.TypeFor[[]string]() {
		panic("codegen: this version of gopher-lua has no FunctionProto.stringConstants")
	}
	return field.Offset
}()

// finish completes the prototype and releases its spare capacity.
func (f *function) finish() *lua.FunctionProto {
	p := f.proto
	if f.usesVarargs {
		p.IsVarArg &^= lua.VarArgNeedsArg
	}
	p.NumUpvalues, p.DbgUpvalues = uint8(len(f.upvalues)), make([]string, len(f.upvalues))
	for i, v := range f.upvalues {
		p.DbgUpvalues[i] = v.name
	}
	p.Code, p.DbgSourcePositions = slices.Clone(p.Code), slices.Clone(p.DbgSourcePositions)
	p.Constants, p.DbgCalls = slices.Clone(p.Constants), slices.Clone(p.DbgCalls)
	texts := make([]string, len(p.Constants))
	for i, v := range p.Constants {
		if s, ok := v.(lua.LString); ok {
			texts[i] = string(s)
		}
	}
	*(*[]string)(unsafe.Add(unsafe.Pointer(p), stringConstantsOffset)) = texts
	return p
}

// Size estimates the bytes that a prototype and its inner functions occupy.
func Size(p *lua.FunctionProto) int {
	const instruction, constant, local, call, upvalue = 12, 48, 56, 32, 16
	n := int(unsafe.Sizeof(*p)) + instruction*len(p.Code) + constant*len(p.Constants) + local*len(p.DbgLocals) +
		call*len(p.DbgCalls) + upvalue*len(p.DbgUpvalues)
	for _, v := range p.Constants {
		if s, ok := v.(lua.LString); ok {
			n += len(s)
		}
	}
	for _, v := range p.DbgLocals {
		n += len(v.Name)
	}
	for _, inner := range p.FunctionPrototypes {
		n += Size(inner)
	}
	return n
}

func (f *function) fail(message string) { panic(&Error{f.line, message}) }

func (f *function) failLimit(limit int, resource string) {
	if f.parent == nil {
		f.fail(fmt.Sprintf("main function has more than %d %s", limit, resource))
	}
	f.fail(fmt.Sprintf("function at line %d has more than %d %s", f.proto.LineDefined, limit, resource))
}

// reserve allocates n registers and returns the first.
func (f *function) reserve(n int) int {
	if f.free += n; f.free > maxRegisters {
		f.fail("function or expression too complex")
	}
	// The virtual machine's tail call drops the last register of the new frame, so one stays unused.
	f.proto.NumUsedRegisters = max(f.proto.NumUsedRegisters, uint8(f.free+1))
	return f.free - n
}

// declare makes the next register, which must be reserved, a local variable.
func (f *function) declare(name string) *variable {
	if len(f.locals) == maxLocals {
		f.failLimit(maxLocals, "local variables")
	}
	v := &variable{name: name, owner: f, register: len(f.locals), shadowed: f.visible[name]}
	v.debug = &lua.DbgLocalInfo{Name: name, StartPc: f.pc() - 1}
	f.visible[name], f.locals, f.proto.DbgLocals = v, append(f.locals, v), append(f.proto.DbgLocals, v.debug)
	return v
}

// closeScope ends the scope of all but the first n local variables.
func (f *function) closeScope(n int) {
	for _, v := range slices.Backward(f.locals[n:]) {
		f.visible[v.name], v.debug.EndPc = v.shadowed, f.pc()
	}
	f.locals, f.free = f.locals[:n], n
}

// resolve returns the variable that a name refers to, or nil for a global.
func (f *function) resolve(name string) *variable {
	v := f.visible[name]
	switch {
	case v == nil && strings.HasPrefix(name, f.HelperPrefix):
		v = &variable{name: name}
		f.visible[name] = v
	case v != nil && v.owner != nil && v == v.owner.arg:
		v.owner.proto.IsVarArg |= lua.VarArgNeedsArg
	}
	return v
}

// local returns the variable of this function that e names, or nil.
func (f *function) local(e ast.Expr) *variable {
	if id, ok := e.(*ast.IdentExpr); ok {
		if v := f.resolve(id.Value); v != nil && v.owner == f {
			return v
		}
	}
	return nil
}

// upvalue returns the index of a variable among the function's upvalues, and adds it if necessary.
func (f *function) upvalue(v *variable) int {
	if i := slices.Index(f.upvalues, v); i >= 0 {
		return i
	}
	if len(f.upvalues) == maxUpvalues {
		f.failLimit(maxUpvalues, "upvalues")
	}
	f.upvalues = append(f.upvalues, v)
	return len(f.upvalues) - 1
}

// constant returns the index of a constant, and adds it if necessary.
func (f *function) constant(v lua.LValue) int {
	i, ok := f.constants[v]
	if !ok {
		i = f.appendConstant(v)
		f.constants[v] = i
	}
	return i
}

func (f *function) appendConstant(v lua.LValue) int {
	if len(f.proto.Constants) > maxIndex {
		f.fail("constant table overflow")
	}
	f.proto.Constants = append(f.proto.Constants, v)
	return len(f.proto.Constants) - 1
}

// constantOperand returns an operand for the constant at index. If the index is too large to encode, it loads the
// constant into a new register.
func (f *function) constantOperand(index int) int {
	if index < constantBit {
		return index | constantBit
	}
	r := f.reserve(1)
	f.emitWide(lua.OP_LOADK, r, index)
	return r
}

// pc returns the position of the next instruction.
func (f *function) pc() int { return len(f.proto.Code) }

func (f *function) emitWord(word uint32) {
	f.proto.Code = append(f.proto.Code, word)
	f.proto.DbgSourcePositions = append(f.proto.DbgSourcePositions, f.line)
}

func (f *function) emit(op, a, b, c int) { f.emitWide(op, a, c<<9|b) }

func (f *function) emitWide(op, a, bx int) { f.emitWord(uint32(op<<26 | a<<18 | bx)) }

// move copies an operand to a register.
func (f *function) move(dst, src int) {
	switch {
	case src&constantBit != 0:
		f.emitWide(lua.OP_LOADK, dst, src&^constantBit)
	case src != dst:
		f.emit(lua.OP_MOVE, dst, src, 0)
	}
}

// mergeMoves merges the instructions from start onward into one MOVEN instruction, if all of them are moves. The
// individual moves remain in place, so a jump to one of them is still valid.
func (f *function) mergeMoves(start int) {
	code := f.proto.Code[start:]
	if len(code) > 1 && !slices.ContainsFunc(code, func(word uint32) bool { return int(word>>26) != lua.OP_MOVE }) {
		code[0] = code[0]&(1<<26-1) | uint32(lua.OP_MOVEN<<26|(len(code)-1)<<9)
	}
}

// label is a jump target whose position is not known yet. It holds the positions of the jumps that lead to it.
type label []int

func (f *function) jump(dst *label) {
	*dst = append(*dst, f.pc())
	f.emitWide(lua.OP_JMP, 0, 0)
}

// bind makes the next instruction the target of a label's jumps.
func (f *function) bind(l label) { f.bindAt(l, f.pc()) }

func (f *function) bindAt(l label, target int) {
	for _, at := range l {
		distance := target - at - 1
		if distance > maxJump || distance < -maxJump {
			f.fail("control structure too long")
		}
		f.proto.Code[at] |= uint32(distance + maxJump)
	}
}

// jumpBack emits an instruction that jumps to a known position.
func (f *function) jumpBack(op, a, target int) {
	f.emitWide(op, a, 0)
	f.bindAt(label{f.pc() - 1}, target)
}
