package script

import (
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/coordinator/lua"
)

const (
	// DefaultMemoryLimit is the default limit on the live memory of one run, in bytes.
	DefaultMemoryLimit = 256 << 20
	// DefaultTotalMemoryLimit is the default limit on the memory of all runs together, in bytes.
	DefaultTotalMemoryLimit = 512 << 20
	// DefaultIdle is how many idle interpreters an Engine keeps for reuse.
	DefaultIdle = 16
	// SHALength is the length of a SHA1 in hexadecimal.
	SHALength = 40
)

// Options configures an Engine. Fields that are zero take their defaults.
type Options struct {
	MemoryLimit      int    // maximum live memory per run, in bytes
	TotalMemoryLimit int    // maximum memory of all concurrent runs, in bytes
	MaxSteps         uint64 // maximum steps per run (see package lua); 0 means no limit
	Idle             int    // interpreters kept for reuse, in addition to one for each Request.Affinity
	// Log receives the messages of redis.log, with a Redis log level from 0 (debug) to 3 (warning). It may be called
	// concurrently. If it is nil, the messages are dropped.
	Log func(level int, message string)
	// Elapsed returns the monotonic time that os.clock reports. It may be called concurrently. If it is nil, the clock
	// stands still.
	Elapsed func() time.Duration
}

// Engine is a script cache and a pool of interpreters. It is safe for concurrent use.
type Engine struct {
	Cache
	opts      Options
	recovered atomic.Uint64

	// runMemory is shared by the runs, and retainedMemory by the variables of libraries between calls.
	runMemory, retainedMemory lua.Pool

	functions atomic.Pointer[Functions]
	// FunctionsSealed is set before the node reads the libraries for its final save, and cleared if that save fails. No
	// change to them may be acknowledged meanwhile.
	FunctionsSealed atomic.Bool

	// Scripts and functions have different globals, so they use separate interpreters.
	forScripts, forFunctions pool
}

// compiled is the code of a script or a library. It is immutable.
type compiled struct {
	sha   string
	flags Flags
	chunk *lua.Chunk

	footprint *Footprint // nil if it is not known
}

// size estimates the memory of the code, in bytes.
func (c *compiled) size() int {
	const overhead, perCall = 96, 56
	if c.footprint == nil {
		return overhead + c.chunk.Size
	}
	return overhead + c.chunk.Size + perCall*len(c.footprint.Calls)
}

// New returns an Engine with an empty cache.
func New(opts Options) *Engine {
	if opts.MemoryLimit <= 0 {
		opts.MemoryLimit = DefaultMemoryLimit
	}
	if opts.TotalMemoryLimit <= 0 {
		opts.TotalMemoryLimit = DefaultTotalMemoryLimit
	}
	if opts.Idle <= 0 {
		opts.Idle = DefaultIdle
	}
	e := &Engine{opts: opts}
	e.runMemory.Size, e.retainedMemory.Size = opts.TotalMemoryLimit, maxRetainedPerNode
	e.functions.Store(&Functions{})
	return e
}

// Recovered returns the number of interpreter panics that were turned into error replies. Each one indicates a bug.
func (e *Engine) Recovered() uint64 { return e.recovered.Load() }

// UsedMemory returns about how many bytes the running scripts use. It omits the scripts that use very little.
func (e *Engine) UsedMemory() int { return e.runMemory.Used() }

// Flush empties the cache. It also drops the idle script interpreters, because each refers to the last script that it
// ran. Running scripts are not affected.
func (e *Engine) Flush() {
	e.Cache.Flush()
	e.forScripts.clear()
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
	if err := req.checkCompileSize(len(l.Code)); err != nil {
		return nil, err
	}
	if len(l.Code) > maxInlineCompile {
		e.compiling.Lock()
		defer e.compiling.Unlock()
	}
	return l.compile()
}
