package script

import lua "github.com/yuin/gopher-lua"

// checkTable returns argument n of the running function. Like the other check methods, it raises Lua's standard error
// if the argument is invalid.

func (m *vm) checkTable(L *lua.LState, n int) *lua.LTable {
	t, ok := L.Get(n).(*lua.LTable)
	if !ok {
		m.typeError(L, n, "table")
	}
	return t
}

func (m *vm) checkString(L *lua.LState, n int) string {
	s, ok := toText(L.Get(n))
	if !ok {
		m.typeError(L, n, "string")
	}
	return s
}

func (m *vm) checkNumber(L *lua.LState, n int) float64 {
	f, ok := toNumber(L.Get(n))
	if !ok {
		m.typeError(L, n, "number")
	}
	return f
}

// checkInt returns argument n as a C int. As in Lua, the conversion keeps only the low 32 bits.
func (m *vm) checkInt(L *lua.LState, n int) int { return int(int32(m.checkPosition(L, n))) }

// checkPosition returns argument n as a string position. Unlike checkInt, it keeps all 64 bits, as Lua does.
func (m *vm) checkPosition(L *lua.LState, n int) int { return int(truncate(m.checkNumber(L, n))) }

func (m *vm) optPosition(L *lua.LState, n, fallback int) int {
	if L.Get(n) == lua.LNil {
		return fallback
	}
	return m.checkPosition(L, n)
}

func (m *vm) optInt(L *lua.LState, n, fallback int) int {
	if L.Get(n) == lua.LNil {
		return fallback
	}
	return m.checkInt(L, n)
}

func (m *vm) optString(L *lua.LState, n int, fallback string) string {
	if L.Get(n) == lua.LNil {
		return fallback
	}
	return m.checkString(L, n)
}

func (m *vm) checkFunction(L *lua.LState, n int) *lua.LFunction {
	fn, ok := L.Get(n).(*lua.LFunction)
	if !ok {
		m.typeError(L, n, "function")
	}
	return fn
}

func (m *vm) checkAny(L *lua.LState, n int) lua.LValue {
	if n > L.GetTop() {
		m.argError(L, n, "value expected")
	}
	return L.Get(n)
}
