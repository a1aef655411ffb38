package script

import (
	"maps"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// host is the additional state of an interpreter that runs functions (FCALL) rather than scripts.
//
// Each interpreter runs a library's top-level code separately, and may discard the result and run the code again.
// Functions can therefore use their library's variables only as a cache, because a later call may not see the values.
type host struct {
	m *vm
	// loadGlobals holds the globals that a library's top-level code sees. The field loading collects the functions that
	// the code registers, and is nil unless the code is running.
	loadGlobals *lua.LTable
	loading     *registry
	instances   map[*Library]instance
	version     uint64 // the Functions.Version at the last call
	allocated   int    // bytes that calls may have retained in library variables
}

// instance is the result of running a library's code.
type instance struct {
	callbacks []*lua.LFunction // in the order of Library.Functions
	stateful  bool             // The callbacks may retain values between calls.
	addresses addressTable     // used if stateful is set, so that retained objects keep distinct addresses
}

// maxAllocated is how many bytes function calls may allocate before the interpreter drops its library instances. This
// bounds the memory that library variables can retain.
const maxAllocated = 64 << 20

// scriptsOnly lists the globals that functions do not have. loadAPI lists the fields of "redis" that a library's
// top-level code can use.
var (
	scriptsOnly = []string{
		"KEYS", "ARGV", "__redis__err__handler", "redis.breakpoint", "redis.debug", "redis.replicate_commands",
	}
	loadAPI = []string{
		"log", "LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING", "REDIS_VERSION", "REDIS_VERSION_NUM",
	}
)

// newHost sets up a new interpreter to run functions.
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
	proxy := m.protect(api)
	h.loadGlobals.RawSetString("redis", proxy)
	h.loadGlobals.RawSetString(valkeyName, proxy)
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

// call runs f and leaves its result on the stack. c is the compiled code of f's library.
func (h *host) call(f *Function, c *compiled) error {
	m := h.m
	if set := m.engine.Functions(); set.Version != h.version {
		h.version = set.Version
		maps.DeleteFunc(h.instances, func(l *Library, _ instance) bool { return set.Library(l.Name) != l })
	}
	inst, ok := h.instances[f.library]
	if !ok {
		r, err := h.load(c)
		if err != nil {
			return err
		}
		inst = instance{r.callbacks, mayHoldState(r.callbacks), addressTable{}}
		h.instances[f.library] = inst
		m.meter.reset(m.max)
	}
	// A function of a stateless library cannot retain its arguments, so they need not be copied.
	if m.L.Push(inst.callbacks[f.index]); !inst.stateful {
		m.keys.fill(m.L, m.req.Keys)
		m.argv.fill(m.L, m.req.Args)
		m.L.Push(&m.keys.table)
		m.L.Push(&m.argv.table)
		return m.L.PCall(2, 1, nil)
	}
	m.addresses = inst.addresses
	h.push(m.req.Keys)
	h.push(m.req.Args)
	err := m.L.PCall(2, 1, nil)
	if m.stopReason != nil { // The call was cut short and may be retried, so discard the library's state.
		delete(h.instances, f.library)
	}
	if h.allocated += m.live + m.charged + int(m.steps%checkEvery)*bytesPerStep; h.allocated > maxAllocated {
		h.allocated = 0
		clear(h.instances)
	}
	return err
}

// mayHoldState reports whether the functions can reach a table through their upvalues. They have no other way to retain
// a value, because globals are read-only and the compiler boxes every assigned upvalue in a table (see binding.boxed).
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
