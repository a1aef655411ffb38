package codegen

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/syntax"
)

// run returns the results of a program, or its error. The program has no libraries, but can use coroutines.
func run(t *testing.T, text string) string {
	main, err := syntax.Parse(text, 10_000)
	if err != nil {
		t.Fatal(err)
	}
	chunk, err := Compile(main, Options{Source: "=test"})
	if err != nil {
		t.Fatal(err)
	}
	s := lua.NewState(lua.Limits{Memory: 16 << 20})
	s.Register(s.Globals, lua.Functions{
		"yield":  (*lua.State).Yield,
		"create": func(s *lua.State) int { return s.Return(s.NewCoroutine(s.Arg(1)).Value()) },
		"resume": func(s *lua.State) int {
			s.Resume(s.Arg(1).Coroutine(), s.Top()-1)
			return s.Top() - 1
		},
	})
	s.Push(s.Load(chunk))
	s.TryCall(0, lua.Many, lua.Nil)
	var results []string
	for _, v := range s.Values(1) {
		results = append(results, s.ToString(v).Text())
	}
	return strings.Join(results, " ")
}

// TestPrograms covers the choices that this compiler makes differently from Lua's. The differential tests of package
// script and of bench/conformance cover the language as a whole.
func TestPrograms(t *testing.T) {
	for _, c := range [][2]string{
		{"local t = {} for i = 1, 2 do t[i] = function() return i end end return t[1](), t[2]()", "1 2"},
		{"local t = {} for i = 1, 2 do t[i] = function() i = i + 10 return i end end t[1]() return t[1](), t[2]()",
			"21 12"},
		{"local function f(n) return n == 0 and 1 or n * f(n - 1) end return f(5)", "120"},
		{"local function f() f = 1 return 2 end return f(), f", "2 1"},
		{"local n = 1 local function f() n = 10 return 1 end return n + f()", "11"},
		{"local n = 1 local function f() n = 10 return 1 end return n .. f()", "11"},
		{"local t, i = {}, 1 local function f() i = 2 return 7 end t[i] = f() return t[2]", "7"},
		{"local t, i = {}, 1 t[i], i = 5, 2 return t[1], i", "5 2"},
		{"local function f(a, ...) return a, arg.n, arg[2] end return f(1, 2, 3)", "1 2 3"},
		{"local function f(n) if n > 0 then return f(n - 1) end return 'done' end return f(1e5)", "done"},
		{"local c = create(function(a) return yield(a + 1) end) return resume(c, 1), resume(c, 5, 6)", "2 5 6"},
		{"local function f() f() end f()", "test:1: stack overflow"},
		{"local t = {} return t.a.b", "test:1: attempt to index field 'a' (a nil value)"},
		{"local t = {} return 1 +\nt\n,2", "test:2: attempt to perform arithmetic on local 't' (a table value)"},
	} {
		if got := run(t, c[0]); got != c[1] {
			t.Errorf("%s\n got %s\nwant %s", c[0], got, c[1])
		}
	}
}
