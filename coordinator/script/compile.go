package script

import (
	"fmt"
	"strings"
	"sync"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/codegen"
	"github.com/troupedb/troupe/coordinator/lua/syntax"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	// scriptSource and librarySource are the names of chunks, in the format of lua.Chunk.Source.
	scriptSource  = "@user_script"
	librarySource = "@user_function"
	// MaxScriptBytes bounds the source text of a script, a library or a loadstring chunk.
	MaxScriptBytes = 12 << 20
	// maxTokens bounds the number of tokens in a chunk. Compilation time and memory are proportional to the token
	// count, and reach about a second and 100 MB at this limit.
	maxTokens = 500_000
	// maxInlineCompile is the maximum length of a text that may be compiled on an event loop. Compiling a text of this
	// length takes a few milliseconds.
	maxInlineCompile = 16 << 10
)

// largeCompilation serializes the compilation of texts longer than maxInlineCompile, to bound peak memory use. An event
// loop never waits for it.
var largeCompilation sync.Mutex

// chunkKind is the purpose for which a text is compiled.
type chunkKind uint8

const (
	scriptChunk chunkKind = iota
	libraryChunk
	debugChunk   // a script that calls the debugger before each statement
	dynamicChunk // a text that a script or the debugger has supplied, which needs no footprint
)

// compileError returns an error of the form "chunk:line: text". The message starts with the line.
func compileError(source, message string) error {
	const maxSource = 80 // Lua abbreviates the source less than in an error at run time.
	return fmt.Errorf("%s:%s", lua.ShortSource(source, maxSource), message)
}

func tooLargeError(source string) error {
	return compileError(source, fmt.Sprintf("1: chunk is larger than %d MiB", MaxScriptBytes>>20))
}

func scriptError(err error) reply.Error {
	return reply.Error("ERR Error compiling script (new function): " + oneLine(err.Error()))
}

// compileScript compiles the text of a script. The error is a reply.Error.
func compileScript(sha, body string, kind chunkKind) (*compiled, error) {
	flags, rest, err := ReadShebang(body)
	if err != nil {
		return nil, err
	}
	c, err := compileChunk(rest, scriptSource, kind)
	if err != nil {
		return nil, scriptError(err)
	}
	c.sha, c.flags = sha, flags
	return c, nil
}

// compileChunk compiles Lua text. Bytecode is a syntax error.
func compileChunk(text, source string, kind chunkKind) (*compiled, error) {
	if len(text) > MaxScriptBytes {
		return nil, tooLargeError(source)
	}
	if len(text) > maxInlineCompile {
		largeCompilation.Lock()
		defer largeCompilation.Unlock()
	}
	main, err := syntax.Parse(text, maxTokens)
	if err != nil {
		return nil, compileError(source, err.Error())
	}
	c := &compiled{}
	if c.chunk, err = codegen.Compile(main, codegen.Options{Source: source, Hooks: kind == debugChunk}); err != nil {
		return nil, compileError(source, err.Error())
	}
	if kind == scriptChunk || kind == libraryChunk {
		c.footprint = deriveFootprint(main, kind)
	}
	return c, nil
}

// compileCost is the memory that compilation needs per byte of source, and maxCompileCost is the upper bound for a
// source of any length.
const (
	compileCost    = 100
	maxCompileCost = 200 * maxTokens
)

// compileString compiles a text for load or loadstring.
func (m *vm) compileString(text, source string) (*lua.Chunk, error) {
	if err := m.req.checkCompileSize(len(text)); err != nil {
		panic(err)
	}
	const steps = 512
	m.state.Work(steps + 16*len(text))
	m.state.Allocate(min(len(text)*compileCost, maxCompileCost) + len(text) + len(source))
	c, err := compileChunk(text, strings.Clone(source), dynamicChunk)
	if err != nil {
		return nil, err
	}
	return c.chunk, nil
}
