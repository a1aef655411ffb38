package lua

import "github.com/troupedb/troupe/actors/invariants"

// State is a virtual machine. It performs one run at a time, and is not safe for concurrent use.
type State struct {
	Heap
	callStack // of the running coroutine, or of the main program

	// Globals holds the global variables of all functions.
	Globals *Table
	// StringMetatable is the metatable of all strings. It may be nil.
	StringMetatable *Table
	// Hook is called by OpHook. It may inspect the stack and raise errors, but must not call functions.
	Hook func()
	// Borrowed is the number of reachable bytes that do not count toward the limits, because they belong to the host.
	Borrowed int

	running     *Coroutine // nil in the main program
	nativeDepth int        // the number of nested calls from Go into the machine
	maxFrames   int
	raising     bool  // The current panic is a Lua error.
	raised      Value // the value of that error

	frozenIDs    uint32 // the number of objects that have been frozen
	measurements uint32
}

// callStack holds the active calls of one coroutine, or of the main program. These invariants hold:
//
//  1. The slots from used upward are nil.
//  2. The stack has registerWindow slots beyond used, so that an instruction needs no bounds check for a register.
//  3. While a native function runs, its values are stack[base:top]. While a Lua function runs, top is meaningful only
//     after an instruction that produces Many values.
type callStack struct {
	stack     []Value
	frames    []frame
	base, top int
	used      int
}

const (
	// registerWindow is the number of registers that an instruction can address.
	registerWindow = 256
	// stackIncrement is how many slots are brought into use beyond the ones that are needed.
	stackIncrement = 16
	// maxFrozenIDs is the number of identifiers that are set aside for frozen objects, so that those of a run's objects
	// do not depend on the libraries.
	maxFrozenIDs = 1024
	// maxRetainedSlots and maxRetainedFrames bound the stack that a State keeps between runs.
	maxRetainedSlots  = 4096
	maxRetainedFrames = 512
)

// NewState returns a machine with an empty table of globals, ready for its first run.
func NewState(limits Limits) *State {
	s := &State{Heap: Heap{limits: limits}, Globals: &Table{}}
	s.measure = func() int { return max(s.measureWithBlocks(s.blockBytes, nil)-s.Borrowed, 0) }
	s.Reset()
	return s
}

// Reset ends a run in any condition, releases its memory, and prepares the machine for the next run.
func (s *State) Reset() {
	if len(s.stack) > maxRetainedSlots || cap(s.frames) > maxRetainedFrames {
		s.callStack = callStack{}
	}
	clear(s.stack[:s.used])
	s.clearReturnedFrames(0)
	s.frames, s.base, s.top, s.used = s.frames[:0], 0, 0, min(s.used, 2*stackIncrement)
	s.running, s.nativeDepth, s.maxFrames, s.raising, s.raised = nil, 0, maxCallDepth, false, Nil
	s.LastID, s.Borrowed = maxFrozenIDs, 0
	s.reset()
}

// clearReturnedFrames drops the references that the frames from index first upward still hold.
func (c *callStack) clearReturnedFrames(first int) {
	for frames := c.frames[first:cap(c.frames)]; len(frames) > 0 && frames[0].function != nil; frames = frames[1:] {
		frames[0].function = nil
	}
}

// Freeze makes the tables that can be reached from v read-only, and gives all objects there their identifiers. Runs can
// then share these objects without affecting each other.
func (s *State) Freeze(v Value) {
	o := v.header()
	// An object with an identifier is skipped, so it must already be frozen (lua.md, invariant 6).
	if invariants.Enabled && v.Table() != nil && o.id != 0 && !v.Table().readOnly {
		panic("lua: a table that runs share stays writable")
	}
	if o == nil || o.id != 0 {
		return
	}
	s.frozenIDs++
	o.id = s.frozenIDs
	if f := v.Function(); f != nil {
		for _, upvalue := range f.upvalues {
			s.Freeze(upvalue)
		}
	} else if t := v.Table(); t != nil {
		t.readOnly = true
		if t.meta != nil {
			s.Freeze(t.meta.Value())
		}
		for _, field := range s.All(t) {
			s.Freeze(field)
		}
	}
}

// Define sets a field of a table on behalf of the host, even if the table is read-only.
func (s *State) Define(t *Table, name string, v Value) { *s.slot(t, Constant(name)) = v }

// ensure makes the slots below n available. It may move the stack.
func (s *State) ensure(n int) {
	if n > s.used {
		s.extend(n)
	}
}

func (s *State) extend(n int) {
	n += stackIncrement
	if size := n + registerWindow; size > len(s.stack) {
		size = max(size, len(s.stack)+len(s.stack)/2)
		s.Allocate(size * valueSize)
		stack := make([]Value, size)
		copy(stack, s.stack[:s.used])
		s.stack = stack
	}
	s.used = n
}

// extent returns the index above which the stack holds no live values.
func (c *callStack) extent() int {
	if n := len(c.frames); n > 0 && !c.frames[n-1].function.IsNative() {
		return max(c.top, c.frames[n-1].end())
	}
	return c.top
}

// Top returns the number of values that the running native function has on the stack, starting with its arguments.
func (s *State) Top() int { return s.top - s.base }

// HasRoom reports whether Lua 5.1 would let the running native function push n more values. Push itself has no limit.
func (s *State) HasRoom(n int) bool {
	const maxValues = 8000
	return s.Top()+n <= maxValues
}

// SetTop drops values or pushes nils until Top is n.
func (s *State) SetTop(n int) {
	for s.Top() < n {
		s.Push(Nil)
	}
	s.top = s.base + n
}

// Arg returns the value at position n, counted from 1, or nil if n exceeds Top.
func (s *State) Arg(n int) Value {
	if i := s.base + n - 1; i < s.top {
		return s.stack[i]
	}
	return Nil
}

// Values returns the values from position n to Top. The slice is valid until the stack is next changed.
func (s *State) Values(n int) []Value { return s.stack[min(s.base+n-1, s.top):s.top] }

// Push pushes a value.
func (s *State) Push(v Value) {
	s.ensure(s.top + 1)
	s.stack[s.top] = v
	s.top++
}

// Pop removes the last value and returns it.
func (s *State) Pop() Value {
	s.top--
	return s.stack[s.top]
}

// Insert puts v at position n, and moves the values from there upward.
func (s *State) Insert(n int, v Value) {
	s.Push(v)
	values := s.Values(n)
	copy(values[1:], values)
	values[0] = v
}

// Return pushes values and returns their number, which a native function can return in turn.
func (s *State) Return(values ...Value) int {
	for _, v := range values {
		s.Push(v)
	}
	return len(values)
}
