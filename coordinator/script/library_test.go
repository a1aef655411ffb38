package script

import (
	"errors"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/reply"
)

// libraryOf returns the code of a library that runs the top-level code in locals and registers one function, f, with
// the given body.
func libraryOf(locals, body string) string {
	return "#!lua name=l\n" + locals + " redis.register_function('f', function(KEYS, ARGV) " + body + "\nend)"
}

// fcall calls the first function of a library and returns its reply or its abort error.
func fcall(e *Engine, l *Library, req Request) string {
	var out reply.Writer
	if req.Function = &l.Functions[0]; req.Caller == nil {
		req.Caller = &fakeCaller{abort: errors.New("wounded")}
	}
	if err := e.Run(&req, &out); err != nil {
		return err.Error()
	}
	return string(out.Buf)
}

// evalAsFunction runs body as a library function and returns the raw reply.
func evalAsFunction(t testing.TB, e *Engine, body string, req Request) string {
	l, err := e.ReadLibrary(libraryOf("", body))
	if err != nil {
		return "-" + err.Error() + "\r\n"
	}
	return fcall(e, l, req)
}

// TestLibraryVariables verifies that a function can retain its arguments in library variables, but only up to
// maxRetainedPerInterpreter, and that an aborted call resets the variables.
func TestLibraryVariables(t *testing.T) {
	e := New(Options{})
	l, err := e.ReadLibrary(
		libraryOf("local kept = {}", "kept[#kept+1] = ARGV redis.pcall(ARGV[1]) return #kept..kept[1][1]"))
	if err != nil {
		t.Fatal(err)
	}
	call := func(name string, payload ...byte) string {
		arg := []byte(name)
		defer clear(arg)
		return fcall(e, l, Request{Args: [][]byte{arg, payload}})
	}
	for _, c := range [][2]string{{"a", "1a"}, {"b", "2a"}, {"abort", "wounded"}, {"c", "1c"}} {
		if got := call(c[0]); !strings.Contains(got, c[1]) {
			t.Errorf("with %s: %q, want %q", c[0], got, c[1])
		}
	}
	call("d", make([]byte, maxRetainedPerInterpreter)...)
	if !strings.Contains(call("e"), "1e") {
		t.Error("the library retains more than maxRetainedPerInterpreter")
	}
	fcall(e, l, Request{Args: [][]byte{[]byte("f"), make([]byte, 2*minMeasureInterval)}, RetainedLimit: 1 << 20})
	if !strings.Contains(call("g"), "1g") {
		t.Error("the library retains more than RetainedLimit")
	}
}

// An argument that a function retains, in any way, must not alias the client's input buffer.
//
//nolint:lll // The lines of a raw string literal cannot be wrapped.
func TestRetainedArgumentsAreCopied(t *testing.T) {
	for locals, body := range map[string]string{
		"local a":                "a = a or ARGV[1] return a",
		"local a, b = false, 1":  "b, a = 2, a or ARGV return a[1]",
		"local g":                "if not g then function g() return ARGV[1] end end return g()",
		"local function g() end": "if not g() then g = function() return ARGV[1] end end return g()",
		"local g = (function(a) return function(x) a = a or x return a end end)()": "return g(ARGV[1])",
		"local function make() for i = 1, 1 do return function(x) i = i == 1 and x or i return i end end end local g " +
			"= make()": "return g(ARGV[1])",
		"local g = (function(...) return function(x) arg = arg.n and x or arg return arg end end)()": "return g(ARGV[1])",
	} {
		e := New(Options{})
		l, err := e.ReadLibrary(libraryOf(locals, body))
		if err != nil {
			t.Fatal(err)
		}
		req := Request{Args: [][]byte{[]byte("a")}}
		first := fcall(e, l, req)
		req.Args[0][0] = 'b'
		if second := fcall(e, l, req); second != first || first != "$1\r\na\r\n" {
			t.Errorf("%s: first call returned %q, second call returned %q", locals, first, second)
		}
	}
}

func TestComputedFunctionNamesCountTowardLimits(t *testing.T) {
	var sources []string
	for _, name := range strings.Split("abcdef", "") {
		sources = append(sources,
			"#!lua name="+name+"\nredis.register_function(('"+name+"'):rep(200000), function() end)")
	}
	e := New(Options{})
	set, err := e.RestoreLibraries(sources[:1])
	if err != nil {
		t.Fatal(err)
	}
	if set.Bytes() < 200000 {
		t.Errorf("a library with a name of 200,000 bytes counts as %d bytes", set.Bytes())
	}
	if _, err := e.RestoreLibraries(sources); err == nil || !strings.Contains(err.Error(), "too long") {
		t.Errorf("restoring 1.2 MB of names: %v", err)
	}
}

func TestJSONSettingsLastAsLongAsVariables(t *testing.T) {
	e := New(Options{})
	l, err := e.ReadLibrary(libraryOf("local ready",
		"if not ready then cjson.encode_sparse_array(true) ready = true end return cjson.encode({[1000] = 1})"))
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if got := fcall(e, l, Request{}); got != "$10\r\n{\"1000\":1}\r\n" {
			t.Errorf("got %q", got)
		}
	}
}
