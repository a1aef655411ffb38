package script

import (
	"sync/atomic"

	lua "github.com/yuin/gopher-lua"
)

// Limits that Options leave at zero.
const (
	// DefaultMemoryLimit is how many bytes one run may hold live.
	DefaultMemoryLimit = 256 << 20
	// DefaultStringLimit is the longest string a script can build: Redis's own
	// bulk limit is twice that, but no run may hold more than its memory limit.
	DefaultStringLimit = 256 << 20
	// DefaultIdle is how many interpreters an Engine keeps for the next run.
	DefaultIdle = 16
	// SHALength is the length of a SHA1 in hexadecimal.
	SHALength = 40
)

// Options configure an Engine. Zero fields take the defaults above.
type Options struct {
	MemoryLimit int    // bytes one run may hold live
	StringLimit int    // bytes of the longest string
	MaxSteps    uint64 // Lua instructions one run may execute; 0 is no limit
	Idle        int    // interpreters kept for reuse
	// Log receives redis.log; level is one of the four Redis log levels (0
	// debug to 3 warning). Nil drops the messages. It is called concurrently.
	Log func(level int, message string)
}

// Engine is a script cache and a pool of interpreters. It may be used from many
// goroutines at once.
type Engine struct {
	Cache
	opts      Options
	recovered atomic.Uint64

	functions atomic.Pointer[Functions]

	// Scripts and functions have other globals, and so interpreters of their own.
	forScripts, forFunctions pool
}

// compiled is the code of a script or a library. It is immutable.
type compiled struct {
	sha   string
	flags Flags
	proto *lua.FunctionProto
	names varNames
	size  int // estimated bytes
}

// New returns an Engine with an empty cache.
func New(opts Options) *Engine {
	if opts.MemoryLimit <= 0 {
		opts.MemoryLimit = DefaultMemoryLimit
	}
	if opts.StringLimit <= 0 {
		opts.StringLimit = DefaultStringLimit
	}
	opts.StringLimit = min(opts.StringLimit, opts.MemoryLimit)
	if opts.Idle <= 0 {
		opts.Idle = DefaultIdle
	}
	configureTables()
	e := &Engine{opts: opts}
	e.functions.Store(&Functions{})
	return e
}

// Recovered counts the panics inside the interpreter that were turned into
// error replies. Each is a defect.
func (e *Engine) Recovered() uint64 { return e.recovered.Load() }

// Flush empties the cache and drops the idle interpreters of scripts, because each refers to the last script that it
// has run. Running scripts are not disturbed.
func (e *Engine) Flush() {
	e.Cache.Flush()
	for m := e.forScripts.get(); m != nil; m = e.forScripts.get() {
		m.L.Close()
	}
}

// resolve finds or compiles the code of req. The error is a reply.Error or an Abort.
func (e *Engine) resolve(req *Request) (*compiled, error) {
	if req.Function == nil {
		return e.codeOf(req)
	}
	l := req.Function.library
	if code := l.code.Load(); code != nil {
		return code, nil
	}
	if err := req.mayCompile(len(l.Code)); err != nil {
		return nil, err
	}
	if len(l.Code) > maxInlineCompile {
		e.compiling.Lock()
		defer e.compiling.Unlock()
	}
	return l.compile()
}
