package script

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// protectedCall calls a function in protected mode. The function and its nargs arguments must be on top of the stack.
// It returns the number of results, or the error value.
func (m *vm) protectedCall(L *lua.LState, nargs int) (n int, errValue lua.LValue) {
	m.enterNative(L)
	nativeCalls := m.nativeCalls
	base := L.GetTop() - nargs - 1
	L.Insert(m.trampoline, base+1)
	err := L.PCall(nargs+1, lua.MultRet, nil)
	m.nativeCalls = nativeCalls - 1
	if err == nil {
		return L.GetTop() - base, nil
	}
	v := m.errorValue(err)
	if m.stopReason != nil {
		m.unwind(L)
	}
	return 0, v
}

// basePcall implements Redis's variant of pcall, which returns only the message of an error table.
func (m *vm) basePcall(L *lua.LState) int {
	m.checkAny(L, 1)
	n, errValue := m.protectedCall(L, L.GetTop()-1)
	if errValue == nil {
		L.Insert(lua.LTrue, 1)
		return n + 1
	}
	if t, ok := errValue.(*lua.LTable); ok {
		if s, ok := toText(m.unwrap(t).RawGetString("err")); ok {
			errValue = lua.LString(s)
		}
	}
	L.Push(lua.LFalse)
	L.Push(errValue)
	return 2
}

func (m *vm) baseXpcall(L *lua.LState) int {
	m.checkAny(L, 2)
	handler := L.Get(2)
	L.Push(L.Get(1))
	n, errValue := m.protectedCall(L, 0)
	if errValue == nil {
		L.Insert(lua.LTrue, L.GetTop()-n+1)
		return n + 1
	}
	L.Push(handler)
	L.Push(errValue)
	n, handlerErr := m.protectedCall(L, 1)
	if handlerErr != nil {
		L.Push(lua.LFalse)
		L.Push(handlerErr)
		return 2
	}
	L.Insert(lua.LFalse, L.GetTop()-n+1)
	return n + 1
}

func (m *vm) baseLoadstring(L *lua.LState) int {
	text := m.checkString(L, 1)
	return m.loadText(L, text, m.optString(L, 2, text))
}

func (m *vm) baseLoad(L *lua.LState) int {
	fn := m.checkFunction(L, 1)
	name := m.optString(L, 2, "=(load)")
	var text []byte
	for {
		piece := m.invoke(L, fn)
		if piece == lua.LNil {
			break
		}
		s, ok := piece.(lua.LString)
		if !ok {
			L.Push(lua.LNil)
			L.Push(lua.LString("reader function must return a string"))
			return 2
		}
		if s == "" {
			break
		}
		m.reserveGrowth(L, len(text), len(s))
		text = append(text, s...)
	}
	return m.loadText(L, string(text), name)
}

// compileCost is the memory that compilation needs per byte of source, and maxCompileCost is the upper bound for a
// source of any length.
const (
	compileCost    = 100
	maxCompileCost = 200 * maxTokens
)

func (m *vm) loadText(L *lua.LState, text, name string) int {
	if err := m.req.checkCompileSize(len(text)); err != nil {
		m.terminate(err)
		m.unwind(L)
	}
	m.charge(L, min(len(text)*compileCost, maxCompileCost))
	m.chargeWork(L, len(text))
	c, err := compileChunk(text, strings.Clone(displayName(name)), anyChunk)
	if err != nil {
		L.Push(lua.LNil)
		L.Push(lua.LString(err.Error()))
		return 2
	}
	L.Push(m.function(c.proto))
	return 1
}

// displayName shortens a chunk name as Lua's error messages do.
func displayName(name string) string {
	const maxLen = 60
	if name != "" && (name[0] == '=' || name[0] == '@') {
		return name[1:min(len(name), maxLen)]
	}
	line, _, multiline := strings.Cut(name, "\n")
	const frame = len(`[string "..."]`) + 1
	if multiline || len(line) > maxLen-frame {
		if len(line) > maxLen-frame {
			line = line[:maxLen-frame]
		}
		return `[string "` + line + `..."]`
	}
	return `[string "` + line + `"]`
}
