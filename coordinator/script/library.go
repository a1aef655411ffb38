package script

import (
	"strings"
	"sync/atomic"

	quoted "github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/reply"
)

// Library is a set of functions that FUNCTION LOAD registers from one source text. It is immutable.
type Library struct {
	Name      string
	Code      string     // including the shebang line
	Functions []Function // in registration order

	code atomic.Pointer[compiled] // nil until it is first needed
}

// Function describes one function of a library.
type Function struct {
	Name        string
	Description *string // nil if there is none
	Flags       Flags

	library *Library
	index   int // in library.Functions
}

// NewLibrary returns a library whose code has already passed ReadLibrary, possibly on another node. It takes ownership
// of the functions slice. The code is compiled when one of the functions is first called.
func NewLibrary(name, code string, functions []Function) *Library {
	l := &Library{Name: name, Code: code, Functions: functions}
	for i := range functions {
		functions[i].library, functions[i].index = l, i
	}
	return l
}

// nameBytes returns the total length of the function names and descriptions. This can far exceed the length of the
// code, because the code can generate them.
func (l *Library) nameBytes() (n int) {
	for i := range l.Functions {
		f := &l.Functions[i]
		if n += len(f.Name); f.Description != nil {
			n += len(*f.Description)
		}
	}
	return n
}

// compile compiles the library and caches the result. The error is a reply.Error.
func (l *Library) compile() (*compiled, error) {
	if code := l.code.Load(); code != nil {
		return code, nil
	}
	code, err := compileLibrary(l.Code)
	if err == nil {
		l.code.Store(code)
	}
	return code, err
}

// loadSteps is how many steps a library's code may take to register its functions. It approximates Redis's timeout of
// 500 ms. Unlike a timeout, a count of steps gives the same result on every node.
const loadSteps = 100_000_000

// restoreSteps is the combined budget of all libraries in one FUNCTION RESTORE.
const restoreSteps = 5 * loadSteps

const errLoadTimeout reply.Error = "ERR Error registering functions: ERR FUNCTION LOAD timeout"

const errInvalidName = "Library names can only contain letters, numbers, or underscores(_) and must be at least one " +
	"character long"

// ReadLibrary runs the code of a library to discover its functions, which may take half a second. The error is a
// reply.Error.
func (e *Engine) ReadLibrary(code string) (*Library, error) {
	budget := int64(loadSteps)
	return e.readLibrary(code, &budget)
}

// readLibrary implements ReadLibrary. It subtracts the steps taken from budget, and fails if the budget runs out.
func (e *Engine) readLibrary(code string, budget *int64) (*Library, error) {
	if *budget <= 0 {
		return nil, errLoadTimeout
	}
	name, err := LibraryName(code)
	if err != nil {
		return nil, err
	}
	c, err := compileLibrary(code)
	if err != nil {
		return nil, err
	}
	m, pool := e.interpreter(true, 0)
	defer pool.put(m, 0)
	m.begin(&Request{MaxSteps: uint64(min(loadSteps, *budget)), OutOfSteps: errLoadTimeout}, c)
	defer m.finish()
	var r *registry
	var failure string
	reason := m.guard(func() {
		if r = m.host.load(c); r == nil {
			failure = m.errorText()
		}
	})
	*budget -= int64(m.state.Steps())
	switch {
	case isAbort(reason):
		return nil, errLoadTimeout
	case reason != nil:
		return nil, reply.Error("ERR Error registering functions: ERR " + reason.Error())
	case r == nil:
		return nil, reply.Error("ERR Error registering functions: " + oneLine(failure))
	case len(r.functions) == 0:
		return nil, reply.Error("ERR No functions registered")
	}
	l := NewLibrary(name, code, r.functions)
	l.code.Store(c)
	return l, nil
}

// compileLibrary compiles the code after the shebang line. The error is a reply.Error.
func compileLibrary(code string) (*compiled, error) {
	first, _, _ := strings.Cut(code, "\n")
	c, err := compileChunk(code[len(first):], librarySource, libraryChunk)
	if err != nil {
		return nil, reply.Error("ERR Error compiling function: " + oneLine(err.Error()))
	}
	return c, nil
}

// LibraryName returns the name in a library's shebang line, such as "#!lua name=queue". The error is a reply.Error.
func LibraryName(code string) (name string, err error) {
	if !strings.HasPrefix(code, "#!") {
		return "", reply.Error("ERR Missing library metadata")
	}
	line, _, found := strings.Cut(code, "\n")
	fields, ok := quoted.Split(line)
	if !found || !ok {
		return "", reply.Error("ERR Invalid library metadata")
	}
	named := false
	for _, field := range fields[1:] {
		key, value, ok := strings.Cut(field, "=")
		switch {
		case !ok || !strings.EqualFold(key, "name"):
			return "", reply.Error("ERR Invalid metadata value given: " + oneLine(field))
		case named:
			return "", reply.Error("ERR Invalid metadata value, name argument was given multiple times")
		}
		name, named = value, true
	}
	switch engine := fields[0][len("#!"):]; {
	case !named:
		return "", reply.Error("ERR Library name was not given")
	case !isName(name):
		return "", reply.Error("ERR " + errInvalidName)
	case !strings.EqualFold(engine, "lua"):
		return "", reply.Error("ERR Engine '" + oneLine(engine) + "' not found")
	}
	return name, nil
}

// isName reports whether s is a valid library or function name.
func isName(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool {
		return r != '_' && (r < '0' || r > '9') && (r|0x20 < 'a' || r|0x20 > 'z')
	})
}
