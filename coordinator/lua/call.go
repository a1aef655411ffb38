package lua

import "slices"

const (
	// maxCallDepth is the number of calls that can be active in one coroutine, as in Lua 5.1.
	maxCallDepth = 20000
	// maxNativeDepth bounds the nesting of calls from Go into the machine, each of which uses Go's stack. Lua 5.1 has
	// the same limit for calls from C.
	maxNativeDepth = 200
	// handlerFrames is how many more calls an error handler may make, so that it can handle a stack overflow.
	handlerFrames = 200
	// stepsPerNativeCall is the least that a call of a native function costs.
	stepsPerNativeCall = 4
)

// frame is an active call. The called value is at stack[result], and the arguments follow it. A function with variable
// arguments leaves them there, and has its registers above them.
type frame struct {
	function  *Function
	pc        int // the index of the next instruction
	base      int // the index of the first register, or of a native function's first argument
	result    int // the index at which the results go
	wanted    int // how many results the caller wants, or Many
	tailCalls int // how many frames this frame has replaced
}

const frameSize = 48

// end returns the index after the last register of a Lua function.
func (f *frame) end() int { return f.base + f.function.proto.Registers }

// Call calls a value with the given number of arguments, which are on top of the stack with that value below them. It
// replaces all of them with the given number of results, which may be Many.
func (s *State) Call(arguments, results int) {
	if s.nativeDepth++; s.nativeDepth >= maxNativeDepth {
		s.Fail(0, "C stack overflow")
	}
	base, floor, at := s.base, len(s.frames), s.top-arguments-1
	s.ensure(at + results)
	s.enter(at, results)
	if len(s.frames) > floor {
		s.execute(floor)
	}
	s.base = base
	s.nativeDepth--
}

// Invoke calls a value with the given arguments and returns its first result.
func (s *State) Invoke(callee Value, arguments ...Value) Value {
	s.Push(callee)
	s.Call(s.Return(arguments...), 1)
	return s.Pop()
}

// enter starts a call of stack[at], whose arguments end at s.top. It leaves a Lua function for execute to run. It runs
// a native function at once, and reports whether that function yielded.
func (s *State) enter(at, wanted int) (yielded bool) {
	function := s.stack[at].Function()
	if function == nil {
		function = s.insertCallMetamethod(at)
	}
	if len(s.frames) == cap(s.frames) || len(s.frames) >= s.maxFrames {
		s.growFrames()
	}
	base, p := at+1, function.proto
	if p != nil {
		// The whole function is counted in advance, so that only loops need to count as they go.
		s.Work(len(p.Code))
		if p.IsVararg {
			base = s.copyParameters(base, p.Parameters)
		}
		s.ensure(base + p.Registers)
		for i := s.top; i < base+p.Parameters; i++ {
			s.stack[i] = Nil
		}
	}
	s.frames = s.frames[:len(s.frames)+1]
	f := &s.frames[len(s.frames)-1]
	f.function, f.pc, f.base, f.result, f.wanted, f.tailCalls = function, 0, base, at, wanted, 0
	if p != nil {
		return false
	}
	s.base = base
	s.Work(stepsPerNativeCall + s.top - base)
	n := function.native(s)
	if n == yielding {
		return true
	}
	s.leave(s.top-n, n)
	return false
}

func (s *State) growFrames() {
	if len(s.frames) >= s.maxFrames {
		s.Fail(0, "stack overflow")
	}
	more := max(len(s.frames), 4)
	s.Allocate((len(s.frames) + more) * frameSize)
	s.frames = slices.Grow(s.frames, more)
}

// copyParameters pushes the fixed parameters of a function with variable arguments, whose arguments start at index
// first. It returns the index of the copies.
func (s *State) copyParameters(first, parameters int) int {
	for s.top < first+parameters {
		s.Push(Nil)
	}
	base := s.top
	for i := range parameters {
		s.Push(s.stack[first+i])
	}
	return base
}

// varargs returns the variable arguments of a call.
func (s *State) varargs(f *frame) []Value {
	return s.stack[f.result+1+f.function.proto.Parameters : f.base]
}

// insertCallMetamethod turns a call of stack[at], which is not a function, into a call of its metamethod.
func (s *State) insertCallMetamethod(at int) *Function {
	method := s.Metamethod(s.stack[at], eventCall)
	if method.Function() == nil {
		s.failOperand("call", s.stack[at], at-s.registerBase())
	}
	s.Work(s.top - at)
	s.Push(Nil)
	copy(s.stack[at+1:s.top], s.stack[at:])
	s.stack[at] = method
	return method.Function()
}

// leave ends the innermost call, whose n results start at stack[first].
func (s *State) leave(first, n int) {
	f := &s.frames[len(s.frames)-1]
	s.frames = s.frames[:len(s.frames)-1]
	wanted := f.wanted
	if wanted == Many {
		wanted = n
		s.Work(n)
	}
	for i := range wanted {
		if i < n {
			s.stack[f.result+i] = s.stack[first+i]
		} else {
			s.stack[f.result+i] = Nil
		}
	}
	s.top = f.result + wanted
}

// tailCall is like enter for a call whose results the running function returns. A Lua function takes over the frame.
func (s *State) tailCall(at int) (yielded bool) {
	function := s.stack[at].Function()
	if function == nil {
		function = s.insertCallMetamethod(at)
	}
	if function.IsNative() {
		return s.enter(at, Many)
	}
	last := len(s.frames) - 1
	caller := s.frames[last]
	s.top = caller.result + copy(s.stack[caller.result:], s.stack[at:s.top])
	s.frames = s.frames[:last]
	s.enter(caller.result, caller.wanted)
	s.frames[last].tailCalls = caller.tailCalls + 1
	return false
}

// ResultsIgnored reports whether the caller of the running native function discards its results.
func (s *State) ResultsIgnored() bool { return s.frames[len(s.frames)-1].wanted == 0 }

// ReturnsToHost reports whether the results of the running native function become the results of the host's call,
// without any more code being run.
func (s *State) ReturnsToHost() bool {
	if s.running != nil || len(s.frames) != 2 {
		return false
	}
	caller := &s.frames[0]
	return !caller.function.IsNative() && caller.function.proto.Code[caller.pc-1].Op == OpTailCall
}

// TryCall is like Call, but catches errors. After an error it returns false, and leaves only the error's value in place
// of the callee and its arguments.
//
// If handler is not nil, its result replaces the error's value. It is called with that value before the failed calls
// are removed from the stack. An error in the handler is passed to the handler again.
func (s *State) TryCall(arguments, results int, handler Value) (ok bool) {
	base, at, frames := s.base, s.top-arguments-1, len(s.frames)
	nativeDepth, buffered := s.nativeDepth, s.buffered
	if s.catch(func() { s.Call(arguments, results) }) {
		return true
	}
	s.buffered = buffered
	if !handler.IsNil() {
		s.handleError(handler, nativeDepth)
	}
	s.frames, s.base, s.top, s.nativeDepth, s.buffered = s.frames[:frames], base, at, nativeDepth, buffered
	s.Push(s.takeRaised())
	return false
}

// handleError replaces the raised value with the result of the handler.
func (s *State) handleError(handler Value, nativeDepth int) {
	maxFrames := s.maxFrames
	s.maxFrames = maxCallDepth + handlerFrames
	defer func() { s.maxFrames = maxFrames }()
	for ; handler.Function() != nil && nativeDepth < maxNativeDepth; nativeDepth++ {
		s.top, s.nativeDepth = s.extent(), nativeDepth
		if s.catch(func() { s.raised = s.Invoke(handler, s.raised) }) {
			return
		}
	}
	s.raised = String("error in error handling")
}

// catch calls f and reports whether it returned without a Lua error. Other panics pass through.
func (s *State) catch(f func()) (ok bool) {
	defer func() {
		if s.raising {
			s.raising = false
			_ = recover()
		}
	}()
	f()
	return true
}

func (s *State) takeRaised() (v Value) {
	v, s.raised = s.raised, Nil
	return v
}
