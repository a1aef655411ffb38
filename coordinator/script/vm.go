package script

import (
	"maps"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// Sizes of an interpreter's stacks.
const (
	// callDepth is the maximum call depth. Lua 5.1 also allows 20,000.
	callDepth = 20000
	// coroutineDepth is the maximum call depth in a coroutine. Each coroutine has its own stack.
	coroutineDepth = 220
	// registerStart, registerStep and registerMax are the initial size, the growth increment and the maximum size of
	// the value stack, in values of 16 bytes.
	registerStart = 4096
	registerStep  = 16384
	registerMax   = 512 << 10
	// coroutineRegisters is the initial size of a coroutine's value stack.
	coroutineRegisters = 256
	// nativeDepth bounds calls from library functions back into Lua, each of
	// which nests on the Go stack. Lua 5.1 allows 200.
	nativeDepth = 195
)

// vm is one Lua interpreter. It is used by one run at a time.
type vm struct {
	run
	engine      *Engine
	L           *lua.LState
	globals     *lua.LTable // the proxy that scripts see as _G
	realGlobals *lua.LTable // the real globals behind that proxy
	// proxied maps each read-only proxy to the table behind it.
	proxied    map[*lua.LTable]*lua.LTable
	stringMeta *lua.LTable // proxy of the metatable of strings
	builtins   addressTable
	helpers    map[string]*lua.Upvalue
	json       *jsonConfig
	jsonArray  *lua.LTable    // the read-only metatable that marks a table as a JSON array
	null       *lua.LUserData // cjson.null
	rawReply   *lua.LUserData // a sentinel result that means m.callReply is the script's reply
	trampoline *lua.LFunction
	panic      func(*lua.LState) // the method value of onLuaError
	iterators  struct{ array, next *lua.LFunction }
	keys, argv *argTable
	last       struct { // the most recently run script
		script *compiled
		main   *lua.LFunction
	}
	host    *host         // nil unless the interpreter runs functions
	tainted bool          // The interpreter may be inconsistent and must not be reused.
	numbers []lua.LNumber // the unused part of the current block; see number
}

// library maps names to the Go functions of a built-in Lua library, such as string. It is unrelated to Library.
type library map[string]lua.LGFunction

func newVM(e *Engine) *vm {
	m := &vm{engine: e, proxied: make(map[*lua.LTable]*lua.LTable), builtins: addressTable{}}
	m.L = lua.NewState(lua.Options{
		CallStackSize:    callDepth,
		RegistrySize:     registerStart,
		RegistryMaxSize:  registerMax,
		RegistryGrowStep: registerStep,
		SkipOpenLibs:     true,
	})
	m.meter.vm = m
	m.openBase()
	m.openLibraries()
	m.openStrings()
	m.globals = m.protect(m.realGlobals)
	m.realGlobals.RawSetString("_G", m.globals)
	m.rejectUnknownFields(m.realGlobals)
	m.globals.Metatable.(*lua.LTable).RawSetString(visibleMetaField, m.protect(m.realGlobals.Metatable.(*lua.LTable)))
	m.L.Env, m.L.G.Global = m.globals, m.globals
	m.numberBuiltins(m.globals)
	m.openHelpers()
	m.trampoline, m.panic = m.L.NewFunction(m.trampolineCall), m.onLuaError
	m.L.SetContext(&m.meter)
	return m
}

func (m *vm) openHelpers() {
	m.helpers = map[string]*lua.Upvalue{
		helperConcat:      closedUpvalue(m.L.NewFunction(m.concat)),
		helperNumber:      closedUpvalue(m.L.NewFunction(m.forNumber)),
		helperKey:         closedUpvalue(m.L.NewFunction(m.chargeAssignment)),
		helperMod:         closedUpvalue(m.L.NewFunction(m.operator("mod"))),
		helperPow:         closedUpvalue(m.L.NewFunction(m.operator("pow"))),
		helperLength:      closedUpvalue(m.L.NewFunction(m.length)),
		helperAllocated:   closedUpvalue(m.L.NewFunction(m.chargeAllocated)),
		helperCallDiscard: closedUpvalue(m.L.NewFunction(m.redisCallDiscard)),
		helperCallReturn:  closedUpvalue(m.L.NewFunction(m.redisCallReturn)),
		helperDebugHook: closedUpvalue(m.L.NewFunction(func(L *lua.LState) int {
			m.activeDebugger().statement(L)
			return 0
		})),
	}
	for _, name := range directNames {
		global, field, isField := strings.Cut(name, ".")
		v := m.realGlobals.RawGetString(global)
		if isField {
			v = m.unwrap(v.(*lua.LTable)).RawGetString(field)
		}
		m.helpers[hidden+name] = closedUpvalue(v)
	}
}

func closedUpvalue(v lua.LValue) *lua.Upvalue {
	u := &lua.Upvalue{}
	u.Close()
	u.SetValue(v)
	return u
}

func (m *vm) openBase() {
	m.realGlobals = m.table(m.baseFunctions())
	m.iterators.array = m.L.NewFunction(m.ipairsStep)
	m.iterators.next = m.realGlobals.RawGetString("next").(*lua.LFunction)
	m.realGlobals.RawSetString("_VERSION", lua.LString("Lua 5.1"))
	m.keys, m.argv = newArgTable(m.L), newArgTable(m.L)
	m.realGlobals.RawSetString("KEYS", &m.keys.table)
	m.realGlobals.RawSetString("ARGV", &m.argv.table)
}

func (m *vm) openLibraries() {
	m.null, m.rawReply = &lua.LUserData{Metatable: lua.LNil}, &lua.LUserData{Metatable: lua.LNil}
	m.jsonArray = m.L.CreateTable(0, 1)
	m.jsonArray.RawSetString(jsonArrayField, lua.LTrue)
	m.protect(m.jsonArray)
	m.json = new(jsonConfig)
	*m.json = defaultJSON()
	open := func(name string, t *lua.LTable) { m.realGlobals.RawSetString(name, m.protect(t)) }
	open("string", m.table(m.stringFunctions()))
	open("table", m.table(m.tableFunctions()))
	open("math", m.mathLibrary())
	open("coroutine", m.table(m.coroutineFunctions()))
	open("bit", m.table(m.bitFunctions()))
	open("struct", m.table(m.structFunctions()))
	open("cmsgpack", m.msgpackLibrary())
	open("cjson", m.jsonLibrary(m.json))
	open("os", m.table(m.osFunctions()))
	open("redis", m.redisLibrary())
	m.realGlobals.RawSetString(valkeyName, m.realGlobals.RawGetString("redis"))
}

// valkeyName is a second global name for the redis library. Scripts that are written for Valkey use it.
const valkeyName = "server"

// table returns a table of functions. It inserts them in the order of their names, because pairs reveals that order.
func (m *vm) table(functions library) *lua.LTable {
	t := m.L.CreateTable(0, len(functions))
	for _, name := range slices.Sorted(maps.Keys(functions)) {
		t.RawSetString(name, m.L.NewFunction(functions[name]))
	}
	return t
}

// openStrings sets the string metatable. Unlike Lua's, this metatable has arithmetic metamethods. gopher-lua consults
// them before it applies its own string-to-number conversion, which differs from Lua's. Scripts see only __index.
func (m *vm) openStrings() {
	meta := m.L.CreateTable(0, 8)
	strings := m.realGlobals.RawGetString("string")
	meta.RawSetString("__index", strings)
	for event := range arithmetic {
		meta.RawSetString("__"+event, m.L.NewFunction(m.operator(event)))
	}
	meta.RawSetString("__unm", m.L.NewFunction(m.negateString))
	m.L.SetMetatable(lua.LString(""), meta)
	visibleMeta := m.L.CreateTable(0, 1)
	visibleMeta.RawSetString("__index", strings)
	m.stringMeta = m.protect(visibleMeta)
}

// visibleMetaField names a field in a proxy's real metatable. The field holds the metatable that scripts see.
const visibleMetaField = "visible_metatable"

// protect returns a read-only proxy for t.
func (m *vm) protect(t *lua.LTable) *lua.LTable {
	proxy := m.L.CreateTable(0, 0)
	meta := m.L.CreateTable(0, 2)
	meta.RawSetString("__index", t)
	meta.RawSetString("__newindex", m.L.NewFunction(m.rejectWrite))
	proxy.Metatable = meta
	m.proxied[proxy] = t
	return proxy
}

func (m *vm) rejectWrite(L *lua.LState) int {
	m.fail(L, 1, readonlyTable)
	return 0
}

const readonlyTable = "Attempt to modify a readonly table"

// rejectUnknownFields makes it an error to read a field that t does not have, as for an undefined global.
func (m *vm) rejectUnknownFields(t *lua.LTable) {
	meta := m.L.CreateTable(0, 1)
	meta.RawSetString("__index", m.L.NewFunction(m.unknownGlobal))
	t.Metatable = meta
}

func (m *vm) unknownGlobal(L *lua.LState) int {
	if L.GetTop() != 2 {
		m.fail(L, 1, "Wrong number of arguments to luaProtectedTableError")
	}
	name, ok := toText(L.Get(2))
	if !ok {
		m.fail(L, 1, "Second argument to luaProtectedTableError must be a string or number")
	}
	m.fail(L, 1, "Script attempted to access nonexistent global variable '"+name+"'")
	return 0
}

// unwrap returns the table behind t if t is a proxy, and t itself otherwise.
func (m *vm) unwrap(t *lua.LTable) *lua.LTable {
	if t.Metatable == lua.LNil {
		return t
	}
	if inner, ok := m.proxied[t]; ok {
		return inner
	}
	return t
}

// checkWritable raises an error if t is read-only.
func (m *vm) checkWritable(L *lua.LState, t *lua.LTable) {
	if t.Metatable == lua.LNil {
		return
	}
	if _, ok := m.proxied[t]; ok {
		m.fail(L, 0, readonlyTable)
	}
}

// function creates a closure from a prototype and binds the helpers that it uses.
func (m *vm) function(proto *lua.FunctionProto) *lua.LFunction {
	fn := m.L.NewFunctionFromProto(proto)
	fn.Env = m.globals
	for i, name := range proto.DbgUpvalues {
		fn.Upvalues[i] = m.helpers[name]
	}
	return fn
}
