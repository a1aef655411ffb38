package script

import lua "github.com/yuin/gopher-lua"

// thread is the state of a coroutine.
type thread struct {
	fn          *lua.LFunction
	status      string
	nativeCalls int // the value of m.nativeCalls when it was resumed
	slots       int // the number of stack slots charged so far
	yielded     int // the number of values that it last yielded
}

func (m *vm) coroutineFunctions() library {
	return library{
		"create":  m.coCreate,
		"resume":  m.coResume,
		"running": m.coRunning,
		"status":  m.coStatus,
		"wrap":    m.coWrap,
		"yield":   m.coYield,
	}
}

// newThread creates a coroutine that runs the function in argument 1. The coroutine gets smaller stacks than the main
// thread.
func (m *vm) newThread(L *lua.LState) *lua.LState {
	fn, ok := L.Get(1).(*lua.LFunction)
	if !ok || fn.IsG {
		m.argError(L, 1, "Lua function expected")
	}
	m.charge(L, sizeThread)
	options := L.Options
	L.Options.CallStackSize, L.Options.RegistrySize = coroutineDepth, coroutineRegisters
	th, cancel := L.NewThread()
	L.Options = options
	// NewThread derives a cancelable context, but the coroutine must call the meter directly.
	cancel()
	th.SetContext(&m.meter)
	if m.threads == nil {
		m.threads = make(map[*lua.LState]*thread)
	}
	m.threads[th] = &thread{fn: fn, status: "suspended"}
	return th
}

func (m *vm) coCreate(L *lua.LState) int {
	L.Push(m.newThread(L))
	return 1
}

// resume resumes th with args. If the coroutine raises an error, errValue holds it.
func (m *vm) resume(L, th *lua.LState, args []lua.LValue) (results []lua.LValue, errValue lua.LValue) {
	co := m.threads[th]
	if co == nil || co.status != "suspended" {
		status := "dead"
		if co != nil {
			status = co.status
		}
		return nil, lua.LString("cannot resume " + status + " coroutine")
	}
	m.enterNative(L)
	if resumer := m.threads[L]; resumer != nil {
		resumer.status = "normal"
		defer func() { resumer.status = "running" }()
	}
	co.status, co.nativeCalls = "running", m.nativeCalls
	state, err, results := L.Resume(th, co.fn, args...)
	grown := stackSlots(th) - co.slots
	co.slots += grown
	m.nativeCalls = co.nativeCalls - 1
	co.status = "suspended"
	if state != lua.ResumeYield {
		co.status = "dead"
		delete(m.threads, th)
	}
	if err != nil {
		errValue = m.errorValue(err)
	}
	if m.stopReason != nil {
		m.unwind(L)
	}
	m.charge(L, grown*sizeElement)
	// gopher-lua reports a single nil if a coroutine yields or returns nothing. A returned nil looks the same, so it is
	// dropped too.
	switch {
	case state == lua.ResumeYield && co.yielded == 0,
		state == lua.ResumeOK && len(results) == 1 && results[0] == lua.LNil:
		results = nil
	}
	return results, errValue
}

func arguments(L *lua.LState, from int) (args []lua.LValue) {
	for i := from; i <= L.GetTop(); i++ {
		args = append(args, L.Get(i))
	}
	return args
}

func (m *vm) checkThread(L *lua.LState) *lua.LState {
	th, ok := L.Get(1).(*lua.LState)
	if !ok {
		m.argError(L, 1, "coroutine expected")
	}
	return th
}

func (m *vm) coResume(L *lua.LState) int {
	th := m.checkThread(L)
	results, errValue := m.resume(L, th, arguments(L, 2))
	if errValue != nil {
		L.Push(lua.LFalse)
		L.Push(errValue)
		return 2
	}
	L.Push(lua.LTrue)
	return 1 + pushAll(L, results)
}

func pushAll(L *lua.LState, values []lua.LValue) int {
	for _, v := range values {
		L.Push(v)
	}
	return len(values)
}

func (m *vm) coWrap(L *lua.LState) int {
	th := m.newThread(L)
	L.Push(L.NewFunction(func(L *lua.LState) int {
		results, errValue := m.resume(L, th, arguments(L, 1))
		if s, ok := errValue.(lua.LString); ok {
			m.fail(L, 1, string(s))
		}
		if errValue != nil {
			m.raise(L, errValue)
		}
		return pushAll(L, results)
	}))
	return 1
}

func (m *vm) coYield(L *lua.LState) int {
	co := m.threads[L]
	if co == nil || m.nativeCalls != co.nativeCalls {
		m.fail(L, 0, "attempt to yield across metamethod/C-call boundary")
	}
	co.yielded = L.GetTop()
	return L.Yield(arguments(L, 1)...)
}

func (m *vm) coRunning(L *lua.LState) int {
	if L == m.L {
		L.Push(lua.LNil)
		return 1
	}
	L.Push(L)
	return 1
}

func (m *vm) coStatus(L *lua.LState) int {
	th := m.checkThread(L)
	status := "dead"
	if co := m.threads[th]; co != nil {
		status = co.status
	} else if th == m.L {
		status = "running"
	}
	L.Push(lua.LString(status))
	return 1
}
