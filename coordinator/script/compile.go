package script

import (
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/troupedb/troupe/coordinator/script/codegen"
	"github.com/troupedb/troupe/coordinator/script/syntax"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/yuin/gopher-lua/parse"
)

const (
	// scriptName and libraryName are the chunk names that appear in error messages.
	scriptName  = "user_script"
	libraryName = "user_function"
	// MaxScriptBytes bounds the source text of a script, a library or a loadstring chunk.
	MaxScriptBytes = 12 << 20
	// maxTokens bounds the number of tokens in a chunk. Compilation time and memory are proportional to the token
	// count, and reach about a second and 100 MB at this limit.
	maxTokens = 500_000
	// maxDebuggedTokens replaces maxTokens when a script is debugged. It is lower because the debugger inserts a call
	// before every statement and passes all local variables to it.
	maxDebuggedTokens = 30_000
	// maxInlineCompile is the maximum length of a text that may be compiled on an event loop. Compiling a text of this
	// length takes a few milliseconds.
	maxInlineCompile = 16 << 10
)

// largeCompilation serializes the compilation of texts longer than maxInlineCompile, to bound peak memory use. An event
// loop never waits for it.
var largeCompilation sync.Mutex

// chunkKind determines what the compiler may assume about a chunk.
type chunkKind uint8

const (
	anyChunk     chunkKind = iota // No assumptions, so every global is looked up.
	libraryChunk                  // The chunk sees the globals available to functions.
	scriptChunk                   // The chunk sees the globals available to scripts, and its result is the reply.
	// The chunk sees the globals available to scripts, and calls the debugger before each statement.
	debugChunk
)

// syntaxError is a compile error of the form "chunk:line: text".
type syntaxError string

func (e syntaxError) Error() string { return string(e) }

func tooLargeError(name string) error {
	return syntaxError(fmt.Sprintf("%s:1: chunk is larger than %d MiB", name, MaxScriptBytes>>20))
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
	c, err := compileChunk(rest, scriptName, kind)
	if err != nil {
		return nil, scriptError(err)
	}
	c.sha, c.flags = sha, flags
	return c, nil
}

// compileChunk compiles Lua text. The main function of the result has one upvalue for each interpreter helper that the
// chunk uses.
func compileChunk(text, name string, kind chunkKind) (c *compiled, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = syntaxError(fmt.Sprintf("%s:1: chunk cannot be compiled (%v)", name, r))
		}
	}()
	if len(text) > MaxScriptBytes {
		return nil, tooLargeError(name)
	}
	if len(text) > maxInlineCompile {
		largeCompilation.Lock()
		defer largeCompilation.Unlock()
	}
	tokens := maxTokens
	if kind == debugChunk {
		tokens = maxDebuggedTokens
	}
	// syntax.Check builds no tree, so rejecting a text with too many tokens costs no memory. It also rejects bytecode.
	localFunctionFlags, err := syntax.Check(text, tokens)
	if err != nil {
		return nil, syntaxError(name + ":" + err.Error())
	}
	stmts, err := parse.Parse(strings.NewReader(text), name)
	if err != nil {
		return nil, parseError(err, name)
	}
	w := newRewriter(name, kind, localFunctionFlags)
	main, err := w.rewriteChunk(stmts, 1+strings.Count(text, "\n"))
	if err != nil {
		return nil, err
	}
	proto, err := codegen.Compile(main, name, w.runtime())
	if err != nil {
		return nil, syntaxError(name + ":" + err.Error())
	}
	return &compiled{
		proto: proto, names: w.varNames, size: codegen.Size(proto) + w.varNames.size(), footprint: w.derived,
	}, nil
}

// parseError converts an error from gopher-lua's parser to a syntaxError. It is needed only for the few valid Lua 5.1
// constructs that gopher-lua rejects, such as "goto" as an identifier.
func parseError(err error, name string) error {
	var pe *parse.Error
	if !errors.As(err, &pe) {
		return syntaxError(name + ": " + err.Error())
	}
	near, line := pe.Token, pe.Pos.Line
	if line < 0 || near == "" {
		near = "<eof>"
	}
	if line < 1 {
		line = 1
	}
	return syntaxError(fmt.Sprintf("%s:%d: syntax error near '%s'", name, line, near))
}

// oneLine removes line breaks from a message, because a RESP error must be a single line.
func oneLine(s string) string {
	s = strings.Trim(s, "\r\n")
	if !strings.ContainsAny(s, "\r\n") {
		return s
	}
	return strings.NewReplacer("\r", " ", "\n", " ").Replace(s)
}
