package script

import (
	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/codec"
	"github.com/troupedb/troupe/coordinator/lua/stdlib"
)

// vm is one Lua interpreter with the globals of Redis. It is used by one run at a time.
type vm struct {
	run
	engine *Engine
	state  *lua.State
	random stdlib.Random
	json   codec.JSONSettings
	// keys and argv are refilled for each run. That is safe because a script cannot keep a value after its run ends.
	keys, argv *lua.Table
	onError    lua.Value // the function locateError
	last       struct {  // the most recently run script
		script *compiled
		main   lua.Value
	}
	host    *host // nil unless the interpreter runs functions
	tainted bool  // The interpreter has panicked and must not be reused.
}

// valkeyName is a second global name for the redis library. Scripts that are written for Valkey use it.
const valkeyName = "server"

// newVM returns an interpreter for scripts or for functions.
func newVM(e *Engine, forFunctions bool) *vm {
	m := &vm{engine: e}
	s := lua.NewState(lua.Limits{Memory: e.opts.MemoryLimit, Pool: &e.runMemory, Poll: m.poll})
	m.state, m.keys, m.argv, m.onError = s, s.NewTable(0, 0), s.NewTable(0, 0), s.NewNative(m.locateError)
	stdlib.Open(s, stdlib.Options{Compile: m.compileString, Random: &m.random})
	codec.Open(s, &m.json)
	redis := m.redisLibrary()
	s.Define(s.Globals, "redis", redis.Value())
	s.Define(s.Globals, valkeyName, redis.Value())
	s.Define(s.Globals, "os", s.NewLibrary(lua.Functions{"clock": m.clock}).Value())
	s.Define(s.Globals, "pcall", s.NewNative(pcall))
	s.Define(s.Globals, "__redis__err__handler", s.NewNative(wrapError))
	freezeGlobals(s, s.Globals)
	s.Freeze(s.StringMetatable.Value())
	s.Define(s.Globals, "KEYS", m.keys.Value())
	s.Define(s.Globals, "ARGV", m.argv.Value())
	if forFunctions {
		m.host = newHost(m, redis)
	}
	s.Reset()
	return m
}

// freezeGlobals makes a table read-only, and makes it an error to read a field that it does not have.
func freezeGlobals(s *lua.State, t *lua.Table) {
	s.SetMetatable(t, s.NewLibrary(lua.Functions{"__index": unknownGlobal}))
	s.Freeze(t.Value())
}

func unknownGlobal(s *lua.State) int {
	if s.Top() != 2 {
		s.Fail(1, "Wrong number of arguments to luaProtectedTableError")
	}
	name := s.ToString(s.Arg(2))
	if name.IsNil() {
		s.Fail(1, "Second argument to luaProtectedTableError must be a string or number")
	}
	s.Fail(1, "Script attempted to access nonexistent global variable '"+cString(name.Text())+"'")
	return 0
}

// pcall implements Redis's variant of pcall, which replaces an error table with the message in its field "err". If the
// field holds no message, Redis returns both the table and the field.
func pcall(s *lua.State) int {
	if s.Top() == 0 { // Redis does not check this, and calls the placeholder for its first result.
		s.Push(lua.Bool(true))
	}
	if n := stdlib.Pcall(s); s.Arg(1).Truthy() || s.Arg(2).Table() == nil {
		return n
	}
	message := s.Index(s.Arg(2), fieldErr)
	if message.IsString() || message.IsNumber() {
		s.Pop()
	}
	s.Push(message)
	return s.Top()
}

// clock returns a number of seconds, for measuring how long a part of a script takes. Redis returns the CPU time of its
// process. That would be meaningless here, because other commands run in parallel, so the result is elapsed time.
func (m *vm) clock(s *lua.State) int {
	seconds := 0.0
	if elapsed := m.engine.opts.Elapsed; elapsed != nil {
		seconds = elapsed().Seconds()
	}
	return s.Return(lua.Number(seconds))
}

// fill makes an empty table the list of items, which are converted by toValue.
func fill(s *lua.State, t *lua.Table, items [][]byte, toValue func([]byte) lua.Value) {
	s.Resize(t, lua.GrownSize(len(items)), 0)
	for i, item := range items {
		t.Array()[i] = toValue(item)
	}
}

// close releases the memory that an interpreter retains between runs.
func (m *vm) close() {
	if m.host != nil {
		m.host.dropInstances()
	}
}
