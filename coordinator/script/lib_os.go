package script

import lua "github.com/yuin/gopher-lua"

// osFunctions returns the only part of Lua's os library that Redis exposes.
func (m *vm) osFunctions() library { return library{"clock": m.osClock} }

// osClock returns a number of seconds, for measuring how long a part of a script takes. Redis returns the CPU time of
// its process. That would be meaningless here, because other commands run in parallel, so the result is elapsed time.
func (m *vm) osClock(L *lua.LState) int {
	seconds := 0.0
	if elapsed := m.engine.opts.Elapsed; elapsed != nil {
		seconds = elapsed().Seconds()
	}
	L.Push(lua.LNumber(seconds))
	return 1
}
