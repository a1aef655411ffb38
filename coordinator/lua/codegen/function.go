// Package codegen compiles a syntax tree to bytecode for the virtual machine of package lua. It makes one pass over the
// tree, which takes linear time, and returns prototypes without spare capacity.
package codegen

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/syntax"
)

// Options configures Compile.
type Options struct {
	// Source becomes lua.Chunk.Source.
	Source string
	// Hooks adds an instruction that calls lua.State.Hook before each statement and each iteration of a loop.
	Hooks bool
}

// Compile compiles the main function of a chunk. The result refers to neither the tree nor its text. The error is a
// *syntax.Error.
func Compile(main *syntax.Function, opts Options) (compiled *lua.Chunk, err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case *syntax.Error:
			compiled, err = nil, r
		default:
			panic(r)
		}
	}()
	c := &chunk{
		Chunk: &lua.Chunk{Source: opts.Source, Size: chunkSize + len(opts.Source)}, hooks: opts.Hooks,
		strings: map[string]lua.Value{}, registers: map[*syntax.Variable]int{},
	}
	c.Main = c.compile(main)
	return c.Chunk, nil
}

// The sizes in bytes of the parts of a chunk.
const (
	chunkSize       = 32
	prototypeSize   = 208
	instructionSize = 8 + 4 // with its line
	constantSize    = 16
	nameSize        = 24 // a lua.Local or a lua.Operand
)

// chunk is the state that all functions of a chunk share.
type chunk struct {
	*lua.Chunk
	hooks     bool
	strings   map[string]lua.Value
	registers map[*syntax.Variable]int // the register of each variable in the function that owns it
}

// intern returns the chunk's only copy of a string. A table finds a key fastest if it holds that very copy.
func (c *chunk) intern(s string) lua.Value {
	v, ok := c.strings[s]
	if !ok {
		v = lua.Constant(strings.Clone(s))
		c.strings[s], c.Size = v, c.Size+len(s)
	}
	return v
}

// function is a function that is being compiled.
type function struct {
	*chunk
	source *syntax.Function
	proto  *lua.Prototype
	line   int // the source line of the next instructions

	locals []int // for each register that holds a variable, the variable's index in proto.Locals
	free   int   // the first register that holds neither a variable nor a temporary value

	// constants maps values to their indexes. As in Lua 5.1, 0 and -0 are one constant, with the sign that came first.
	constants map[any]int
	breaks    *label // the end of the innermost loop
}

func (c *chunk) compile(source *syntax.Function) *lua.Prototype {
	p := &lua.Prototype{Chunk: c.Chunk, Parameters: len(source.Parameters), IsVararg: source.IsVararg}
	f := &function{chunk: c, source: source, proto: p, line: max(source.Line, 1), constants: map[any]int{}}
	f.reserve(len(source.Parameters))
	f.declare(source.Parameters...)
	if arg := source.Arg; arg != nil {
		if arg.Used && !source.UsesVarargs {
			f.emit(lua.OpArgTable, f.reserve(1), 0, 0, 0)
		} else {
			f.emit(lua.OpNil, f.reserve(1), 1, 0, 0)
		}
		f.declare(arg)
	}
	f.statements(source.Body)
	f.line = source.LastLine
	f.emit(lua.OpReturn, 0, 1, 0, 0)
	f.endScope(0)

	p.Code, p.Lines, p.Constants = slices.Clone(p.Code), slices.Clone(p.Lines), slices.Clone(p.Constants)
	p.Functions, p.Locals, p.Operands = slices.Clone(p.Functions), slices.Clone(p.Locals), slices.Clone(p.Operands)
	c.Size += prototypeSize + instructionSize*len(p.Code) + constantSize*len(p.Constants) +
		nameSize*(len(p.Locals)+len(p.Operands)) + 2*len(source.Upvalues)
	return p
}

// reserve allocates n registers and returns the first.
func (f *function) reserve(n int) int {
	if f.free += n; f.free > lua.MaxRegisters {
		panic(&syntax.Error{Line: f.line, Message: "function or expression too complex"})
	}
	f.proto.Registers = max(f.proto.Registers, f.free)
	return f.free - n
}

// inCell reports whether a variable lives in a cell. Closures can copy any other variable, because it never changes.
func inCell(v *syntax.Variable) bool { return v.Captured && v.Assigned }

// declare assigns the next registers, which must hold their initial values, to variables.
func (f *function) declare(variables ...*syntax.Variable) {
	for _, v := range variables {
		f.registers[v] = len(f.locals)
		if inCell(v) {
			f.emit(lua.OpNewCell, len(f.locals), 0, 0, 0)
		}
		f.declareName(v.Name)
	}
}

func (f *function) declareName(name string) {
	f.locals = append(f.locals, len(f.proto.Locals))
	f.proto.Locals = append(f.proto.Locals, lua.Local{Name: f.intern(name).Text(), Start: int32(f.pc())})
}

// endScope ends the scope of all but the first n variables.
func (f *function) endScope(n int) {
	for _, i := range f.locals[n:] {
		f.proto.Locals[i].End = int32(f.pc())
	}
	f.locals, f.free = f.locals[:n], n
}

// local returns the variable of this function that e names, or nil.
func (f *function) local(e syntax.Expr) *syntax.Variable {
	if name, ok := e.(*syntax.Name); ok && name.Variable != nil && name.Variable.Owner == f.source {
		return name.Variable
	}
	return nil
}

// upvalue returns the index of a variable of an enclosing function among the upvalues.
func (f *function) upvalue(v *syntax.Variable) int { return slices.Index(f.source.Upvalues, v) }

// constant returns the index of the value of a syntax.Constant, and adds the value if necessary.
func (f *function) constant(value any) int {
	i, ok := f.constants[value]
	if ok {
		return i
	}
	var v lua.Value
	switch value := value.(type) {
	case bool:
		v = lua.Bool(value)
	case float64:
		v = lua.Number(value)
	case string:
		v = f.intern(value)
	}
	i = len(f.proto.Constants)
	f.constants[value], f.proto.Constants = i, append(f.proto.Constants, v)
	return i
}

// pc returns the position of the next instruction.
func (f *function) pc() int { return len(f.proto.Code) }

func (f *function) emit(op lua.Op, a, b, c, x int) {
	f.proto.Code = append(f.proto.Code, lua.Instruction{Op: op, A: uint8(a), B: uint8(b), C: uint8(c), X: int32(x)})
	f.proto.Lines = append(f.proto.Lines, int32(f.line))
}

func (f *function) move(to, from int) {
	if to != from {
		f.emit(lua.OpMove, to, from, 0, 0)
	}
}

// describe records that the next instruction finds the value of e in a register, so that an error can name it.
func (f *function) describe(register int, e syntax.Expr) {
	switch e := e.(type) {
	case *syntax.Name:
		origin := lua.OriginUpvalue
		if e.Variable == nil {
			origin = lua.OriginGlobal
		} else if e.Variable.Owner == f.source {
			origin = lua.OriginLocal
		}
		f.describeAs(register, origin, e.Name)
	case *syntax.Index:
		name, ok := syntax.ConstantOf[string](e.Key)
		if !ok {
			name = "?"
		}
		f.describeAs(register, lua.OriginField, name)
	}
}

func (f *function) describeAs(register int, origin lua.Origin, name string) {
	f.proto.Operands = append(f.proto.Operands,
		lua.Operand{Name: f.intern(name).Text(), PC: int32(f.pc()), Register: uint8(register), Origin: origin})
}

// label is a jump target whose position is not known yet. It holds the positions of the jumps that lead to it.
type label []int

// jump emits an instruction that jumps forward to a label.
func (f *function) jump(op lua.Op, a, b int, jumpIf bool, target *label) {
	*target = append(*target, f.pc())
	f.emit(op, a, b, boolToInt(jumpIf), 0)
}

// skipTo emits an unconditional jump to a label.
func (f *function) skipTo(target *label) { f.jump(lua.OpJump, 0, 0, false, target) }

// bind makes the next instruction the target of a label's jumps.
func (f *function) bind(l label) {
	for _, at := range l {
		f.proto.Code[at].X = int32(f.pc() - at - 1)
	}
}

// loop emits an instruction that jumps back to a known position.
func (f *function) loop(op lua.Op, a, c, target int) { f.emit(op, a, 0, c, target-f.pc()-1) }

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
