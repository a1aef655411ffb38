package script

import (
	"maps"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// host is what an interpreter has beyond the usual if it runs functions.
//
// Each interpreter runs the code of a library for itself, and again when it has dropped the result. So what functions
// store in their library's variables is a cache at most: another call may not find it.
type host struct {
	m *vm
	// loadGlobals are the globals while the code of a library runs, and loading is what it has registered; nil: none runs.
	loadGlobals *lua.LTable
	loading     *registry
	instances   map[*Library]instance
	version     uint64 // of the Engine's set at the last call
	allocated   int    // bytes that calls may have left in libraries' variables
}

// instance is what a run of a library's code has made.
type instance struct {
	callbacks []*lua.LFunction // as Library.Functions
	stateful  bool             // they may keep values from one call to the next
}

// maxAllocated is how much calls may allocate before an interpreter drops its libraries. That bounds what they can keep.
const maxAllocated = 64 << 20

// scriptsOnly are the globals that functions do not have, and loadAPI is what the code of a library has of "redis".
var (
	scriptsOnly = []string{"KEYS", "ARGV", "__redis__err__handler", "redis.breakpoint", "redis.debug", "redis.replicate_commands"}
	loadAPI     = []string{"log", "LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING", "REDIS_VERSION", "REDIS_VERSION_NUM"}
)

// newHost gives a new interpreter the globals of functions.
func newHost(m *vm) *host {
	h := &host{m: m, loadGlobals: m.L.CreateTable(0, 1), instances: map[*Library]instance{}}
	redis := m.unwrap(m.realGlobals.RawGetString("redis").(*lua.LTable))
	for _, name := range scriptsOnly {
		if field, ok := strings.CutPrefix(name, "redis."); ok {
			redis.RawSetString(field, lua.LNil)
		} else {
			m.realGlobals.RawSetString(name, lua.LNil)
		}
	}
	api := m.table(library{"register_function": h.register})
	for _, name := range loadAPI {
		api.RawSetString(name, redis.RawGetString(name))
	}
	m.rejectUnknownFields(api)
	m.rejectUnknownFields(h.loadGlobals)
	h.loadGlobals.RawSetString("redis", m.protect(api))
	return h
}

// load runs the code of a library.
func (h *host) load(c *compiled) (*registry, error) {
	m, r := h.m, &registry{names: map[string]bool{}}
	meta := m.globals.Metatable.(*lua.LTable)
	meta.RawSetString("__index", h.loadGlobals)
	h.loading = r
	m.L.Push(m.function(c.proto))
	err := m.L.PCall(0, 0, nil)
	h.loading = nil
	meta.RawSetString("__index", m.realGlobals)
	return r, err
}

// call runs a function, whose library's code is c, and leaves its result on the stack.
func (h *host) call(f *Function, c *compiled) error {
	m := h.m
	if set := m.engine.Functions(); set.Version != h.version {
		h.version = set.Version
		maps.DeleteFunc(h.instances, func(l *Library, _ instance) bool { return set.Library(l.Name) != l })
	}
	in, ok := h.instances[f.library]
	if !ok {
		r, err := h.load(c)
		if err != nil {
			return err
		}
		in = instance{r.callbacks, mayHoldState(r.callbacks)}
		h.instances[f.library] = in
		m.meter.reset(m.max)
	}
	if m.L.Push(in.callbacks[f.index]); !in.stateful { // its arguments need no copies, as a script's
		m.keys.fill(m.L, m.req.Keys)
		m.argv.fill(m.L, m.req.Args)
		m.L.Push(&m.keys.table)
		m.L.Push(&m.argv.table)
		return m.L.PCall(2, 1, nil)
	}
	h.push(m.req.Keys)
	h.push(m.req.Args)
	err := m.L.PCall(2, 1, nil)
	if m.stopReason != nil { // it was cut off anywhere, and may run again
		delete(h.instances, f.library)
	}
	if h.allocated += m.live + m.charged + int(m.steps%checkEvery)*bytesPerStep; h.allocated > maxAllocated {
		h.allocated = 0
		clear(h.instances)
	}
	return err
}

// mayKeep tells whether functions can reach a table through their upvalues. There is no other place for a value to stay:
// globals are read-only, and the compiler puts each upvalue that is assigned to into a table (binding.boxed).
func mayHoldState(callbacks []*lua.LFunction) bool {
	seen := map[*lua.LFunction]bool{}
	for queue := slices.Clone(callbacks); len(queue) > 0; queue = queue[1:] {
		for _, u := range queue[0].Upvalues {
			switch v := u.Value().(type) {
			case lua.LString, lua.LNumber, lua.LBool, *lua.LNilType:
			case *lua.LFunction:
				if !seen[v] {
					seen[v], queue = true, append(queue, v)
				}
			default:
				return true
			}
		}
	}
	return false
}

// push pushes a table with copies of items.
func (h *host) push(items [][]byte) {
	t, texts := h.m.L.CreateTable(len(items), 0), make([]lua.LString, len(items))
	for i, item := range items {
		texts[i] = lua.LString(item)
		t.RawSetInt(i+1, valueAt(&texts[i]))
		h.allocated += len(item) + sizeElement
	}
	h.m.L.Push(t)
}
