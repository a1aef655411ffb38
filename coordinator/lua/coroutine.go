package lua

// Status is the status of a coroutine, as coroutine.status reports it.
type Status uint8

// The statuses of a coroutine. A normal coroutine has resumed another coroutine and is waiting for it.
const (
	Suspended Status = iota
	Running
	Normal
	Dead
)

func (s Status) String() string { return [...]string{"suspended", "running", "normal", "dead"}[s] }

// Coroutine is a Lua coroutine. It needs no goroutine, because it can yield only while none of its calls are on Go's
// stack.
type Coroutine struct {
	// calls holds the coroutine's stack while it is suspended. Resume exchanges it with the State's, so it holds the
	// resumer's stack while the coroutine is running or normal.
	calls       callStack
	body        Value
	resumer     *Coroutine
	nativeDepth int // State.nativeDepth while the coroutine's own Lua code runs
	status      Status
	object
}

const coroutineSize = 128

// yielding is what a native function returns instead of the number of its results in order to yield.
const yielding = -1

// NewCoroutine returns a suspended coroutine that will call body, which must be a Lua function.
func (s *State) NewCoroutine(body Value) *Coroutine {
	s.Allocate(coroutineSize)
	return &Coroutine{body: body}
}

// Status returns the status of c.
func (c *Coroutine) Status() Status { return c.status }

// Running returns the running coroutine, or nil in the main program.
func (s *State) Running() *Coroutine { return s.running }

// Resume runs c until it yields or ends, and passes it the given number of values from the top of the stack. It
// replaces them with the values that c yields or returns. If c fails or cannot be resumed, Resume replaces them with
// the error's value and returns false.
func (s *State) Resume(c *Coroutine, arguments int) (ok bool) {
	first := s.top - arguments
	var results []Value
	switch {
	case c.status != Suspended:
		s.raised = s.NewString("cannot resume " + c.status.String() + " coroutine")
	case s.nativeDepth >= maxNativeDepth:
		s.raised = String("C stack overflow")
	default:
		results, ok = s.switchTo(c, s.stack[first:s.top])
	}
	s.top = first
	if ok {
		s.Work(s.Return(results...))
	} else {
		s.Push(s.takeRaised())
	}
	if c.status == Dead {
		c.calls, c.body = callStack{}, Nil
	}
	return ok
}

// switchTo runs a suspended coroutine. The results are part of the coroutine's stack.
func (s *State) switchTo(c *Coroutine, arguments []Value) (results []Value, ok bool) {
	nativeDepth, buffered := s.nativeDepth, s.buffered
	s.callStack, c.calls = c.calls, s.callStack
	s.nativeDepth++
	c.resumer, c.nativeDepth, c.status, s.running = s.running, s.nativeDepth, Running, c
	if c.resumer != nil {
		c.resumer.status = Normal
	}

	ok = s.catch(func() {
		if len(s.frames) == 0 {
			s.Push(c.body)
			s.Return(arguments...)
			s.enter(0, Many)
		} else { // The arguments become the results of the call that yielded.
			s.top = s.base
			s.leave(s.base, s.Return(arguments...))
		}
		s.execute(0)
	})
	if ok && len(s.frames) > 0 {
		results, c.status = s.stack[s.base:s.top], Suspended
	} else {
		results, c.status = s.stack[:s.top], Dead
	}

	if c.resumer != nil {
		c.resumer.status = Running
	}
	s.running, c.resumer, s.nativeDepth, s.buffered = c.resumer, nil, nativeDepth, buffered
	s.callStack, c.calls = c.calls, s.callStack
	return results, ok
}

// Yield suspends the running coroutine and passes the native function's values to the resumer. The native function must
// return the result of Yield at once.
func (s *State) Yield() int {
	if s.running == nil || s.nativeDepth != s.running.nativeDepth {
		s.Fail(0, "attempt to yield across metamethod/C-call boundary")
	}
	return yielding
}
