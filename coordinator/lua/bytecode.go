package lua

// Op is the operation of an instruction.
type Op uint8

// Instruction is one instruction of the virtual machine. The comments on the operations write R[A] for a register, K[X]
// for a constant and U[B] for an upvalue. A jump adds X to the position of the next instruction.
type Instruction struct {
	Op      Op
	A, B, C uint8
	X       int32
}

// Many stands for a number of values that is known only at run time. Instructions hold such a count plus one. An
// instruction that produces Many values is followed by the one that consumes them.
const Many = -1

// MaxRegisters is the number of registers that a function can use.
const MaxRegisters = 254

// The operations.
const (
	OpMove     Op = iota // R[A] = R[B]
	OpConstant           // R[A] = K[X]
	OpNil                // R[A], ..., R[A+B-1] = nil
	OpBool               // R[A] = B != 0, and jump

	// A local variable that is both captured and assigned lives in a cell. Closures copy all other variables.
	OpUpvalue        // R[A] = U[B]
	OpNewCell        // R[A] = a cell that holds R[A]
	OpGetCell        // R[A] = the content of the cell R[B]
	OpSetCell        // the content of the cell R[B] = R[A]
	OpGetUpvalueCell // R[A] = the content of the cell U[B]
	OpSetUpvalueCell // the content of the cell U[B] = R[A]
	OpClosure        // R[A] = a closure of Functions[X]

	OpGetGlobal // R[A] = Globals[K[X]]
	OpSetGlobal // Globals[K[X]] = R[A]
	OpGetIndex  // R[A] = R[B][R[C]]
	OpSetIndex  // R[B][R[C]] = R[A]
	OpGetField  // R[A] = R[B][K[X]], where K[X] is a string
	OpSetField  // R[B][K[X]] = R[A], where K[X] is a string
	OpGetItem   // R[A] = R[B][X], where X is positive
	OpMethod    // R[A+1] = R[B], and R[A] = R[B][K[X]]
	OpNewTable  // R[A] = a table for X elements, and for 1<<B>>1 fields
	OpSetList   // R[A][X+1], R[A][X+2], ... = the B-1 values after R[A]

	OpAdd // R[A] = R[B] + R[C]
	OpSub
	OpMul
	OpDiv
	OpMod
	OpPow
	OpAddK // R[A] = R[B] + K[X], where K[X] is a number
	OpSubK
	OpMulK
	OpDivK
	OpModK
	OpPowK
	OpNegate // R[A] = -R[B]
	OpNot    // R[A] = not R[B]
	OpLength // R[A] = #R[B]
	OpConcat // R[A] = R[B] .. ... .. R[C]

	// Only loops jump backward, so only they count steps.
	OpJump // jump forward
	OpLoop // jump backward

	// These jump forward if the truth of their condition equals C != 0.
	OpTest          // R[A]
	OpTestSet       // R[B], which is copied to R[A] if the jump is taken
	OpEqual         // R[A] == R[B]
	OpEqualK        // R[A] == K[B]
	OpLess          // R[A] < R[B]
	OpLessEqual     // R[A] <= R[B]
	OpLessK         // R[A] < K[B], where K[B] is a number
	OpLessEqualK    // R[A] <= K[B]
	OpGreaterK      // R[A] > K[B]
	OpGreaterEqualK // R[A] >= K[B]

	// A numeric loop keeps its index, limit and step in R[A] to R[A+2], and a generic loop keeps its iterator, state
	// and control value there. The loop's variables follow.
	OpForPrepare // convert the three values to numbers, subtract the step from the index, and jump forward
	OpForLoop    // add the step to the index, and jump backward unless it has passed the limit
	OpIterate    // call the iterator for C results, and jump backward unless the first is nil

	OpCall     // call R[A] with the B-1 values after it, and store C-1 results from R[A] on
	OpTailCall // like OpCall for Many results, but a Lua function replaces the caller
	OpReturn   // return the B-1 values from R[A] on
	OpVarargs  // store B-1 of the variable arguments from R[A] on
	OpArgTable // R[A] = a table of the variable arguments
	OpHook     // call State.Hook
)

// Chunk is a compiled source text. It is immutable, as is everything that it refers to, so States may share it.
type Chunk struct {
	// Source names the text. By convention it is "@" and a file name, "=" and any other name, or the text itself.
	Source string
	Main   *Prototype
	Size   int // the approximate memory of the chunk and its prototypes, in bytes
}

// Prototype is a compiled function.
type Prototype struct {
	Code       []Instruction
	Constants  []Value // strings come from Constant
	Functions  []*Prototype
	Captures   []Capture // where a new closure finds its upvalues
	Parameters int
	Registers  int
	IsVararg   bool

	// The remaining fields serve error messages and debuggers.
	Chunk    *Chunk
	Lines    []int32   // the source line of each instruction
	Locals   []Local   // in the order of their declarations
	Operands []Operand // sorted by PC
}

// Capture is a register of the enclosing function, or one of that function's upvalues.
type Capture struct {
	IsUpvalue bool
	Index     uint8
}

// Local is a local variable, which is in scope for the instructions from Start up to but excluding End. The variables
// that are in scope occupy the first registers, in order.
type Local struct {
	Name       string
	Start, End int32
}

// Operand names the variable that the instruction at PC reads from Register. Error messages quote the name.
type Operand struct {
	Name     string
	PC       int32
	Register uint8
	Origin   Origin
}

// Origin is a kind of variable.
type Origin uint8

// The origins of an operand.
const (
	OriginLocal Origin = iota
	OriginUpvalue
	OriginGlobal
	OriginField
	OriginMethod
)

func (o Origin) String() string {
	return [...]string{"local", "upvalue", "global", "field", "method"}[o]
}
