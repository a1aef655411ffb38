package script

import (
	"maps"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/codec"
)

// host is the additional state of an interpreter that runs functions (FCALL) rather than scripts.
//
// Each interpreter runs a library's top-level code separately, and may discard the result and run the code again.
// Functions can therefore use their library's variables only as a cache, because a later call may not see the values.
type host struct {
	m *vm
	// A library's top-level code sees loadGlobals instead of globals. The field loading collects the functions that the
	// code registers, and is nil unless the code is running.
	globals, loadGlobals *lua.Table
	loading              *registry

	instances     map[*Library]*instance
	version       uint64 // the Functions.Version at the last call
	retained      int    // the bytes that the instances held when they were last measured
	allocated     int    // the bytes that they may have gained since then
	retainedLimit int    // Request.RetainedLimit of the latest call
}

// instance is the result of running a library's code.
type instance struct {
	callbacks *lua.Table         // in the order of Library.Functions
	stateful  bool               // The callbacks may retain values between calls.
	lastID    uint32             // keeps the addresses of new objects distinct from those of retained objects
	json      codec.JSONSettings // kept because a variable may record that the library has configured cjson
}

// Limits of the memory that library variables retain between calls. An interpreter that exceeds one of them drops its
// instances.
const (
	maxRetainedPerInterpreter = 64 << 20
	maxRetainedPerNode        = 256 << 20
	// minMeasureInterval is how many bytes calls may allocate before the instances are measured again.
	minMeasureInterval = 4 << 20
)

// loadAPI lists the fields of "redis" that a library's top-level code can use.
var loadAPI = []string{
	"log", "LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING", "REDIS_VERSION", "REDIS_VERSION_NUM",
}

// newHost turns a new interpreter for scripts, whose library "redis" is given, into one for functions. Removing what
// functions do not have leaves all other objects with the same order and addresses in both kinds of interpreter.
func newHost(m *vm, redis *lua.Table) *host {
	s := m.state
	h := &host{m: m, globals: s.Globals, loadGlobals: s.NewTable(0, 2), instances: map[*Library]*instance{}}
	for _, name := range []string{"KEYS", "ARGV", "__redis__err__handler"} {
		s.Define(s.Globals, name, lua.Nil)
	}
	for _, name := range []string{"breakpoint", "debug", "replicate_commands"} {
		s.Define(redis, name, lua.Nil)
	}
	api := s.NewLibrary(lua.Functions{"register_function": h.register})
	for _, name := range loadAPI {
		s.Define(api, name, s.Get(redis, lua.String(name)))
	}
	freezeGlobals(s, api)
	s.Define(h.loadGlobals, "redis", api.Value())
	s.Define(h.loadGlobals, valkeyName, api.Value())
	freezeGlobals(s, h.loadGlobals)
	return h
}

// load runs the code of a library. If that fails, it returns nil and leaves the error on the stack.
func (h *host) load(c *compiled) *registry {
	s := h.m.state
	defer func() { s.Globals, h.loading = h.globals, nil }()
	s.Globals, h.loading = h.loadGlobals, &registry{names: map[string]bool{}, callbacks: s.NewTable(0, 0)}
	s.Push(h.loading.callbacks.Value())
	s.Push(s.Load(c.chunk))
	if !s.TryCall(0, 0, h.m.onError) {
		return nil
	}
	return h.loading
}

// call calls f, whose library has the code c. It leaves the result or the error on the stack.
func (h *host) call(f *Function, c *compiled) (ok bool) {
	m, s := h.m, h.m.state
	h.retainedLimit = m.req.RetainedLimit
	if set := m.engine.Functions(); set.Version != h.version {
		h.version = set.Version
		maps.DeleteFunc(h.instances, func(l *Library, _ *instance) bool { return set.Library(l.Name) != l })
	}
	inst := h.instances[f.library]
	if inst == nil {
		r := h.load(c)
		if r == nil {
			return false
		}
		inst = &instance{r.callbacks, lua.MayRetain(r.callbacks.Array()), s.LastID, m.json}
		h.instances[f.library], h.allocated = inst, h.allocated+s.Used()
	}
	// A function of a stateless library cannot retain its arguments, so they need not be copied.
	keys, argv, toValue := m.keys, m.argv, lua.Borrow
	s.LastID, m.json = inst.lastID, inst.json
	if inst.stateful {
		keys, argv, toValue = s.NewTable(0, 0), s.NewTable(0, 0), s.CopyBytes
	}
	s.Return(keys.Value(), argv.Value()) // These count toward the memory limit even if the function drops them.
	fill(s, keys, m.req.Keys, toValue)
	fill(s, argv, m.req.Args, toValue)
	s.Return(s.GetInt(inst.callbacks, f.index+1), keys.Value(), argv.Value())
	if ok = s.TryCall(2, 1, m.onError); inst.stateful {
		inst.lastID, inst.json, h.allocated = s.LastID, m.json, h.allocated+s.Used()
	}
	return ok
}

// limitRetained drops the instances if they have grown too large. It must be called between runs.
func (h *host) limitRetained() {
	if h.allocated <= max(h.retained, minMeasureInterval) {
		return
	}
	var roots []lua.Value
	for _, inst := range h.instances {
		roots = append(roots, inst.callbacks.Value())
	}
	size := h.m.state.Measure(roots...)
	h.allocated = 0
	fits := h.retainedLimit == 0 || h.m.engine.retainedMemory.Used()+size-h.retained <= h.retainedLimit
	if fits && size <= maxRetainedPerInterpreter && h.m.engine.retainedMemory.Resize(h.retained, size) {
		h.retained = size
	} else {
		h.dropInstances()
	}
}

func (h *host) dropInstances() {
	clear(h.instances)
	h.m.engine.retainedMemory.Resize(h.retained, 0)
	h.retained = 0
}
