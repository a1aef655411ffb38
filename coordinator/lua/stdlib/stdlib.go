// Package stdlib provides the parts of Lua 5.1's standard library that cannot reach outside the machine: the basic
// functions and the tables coroutine, math, string and table. It also provides the table bit, with the interface of
// Lua BitOp. Every function counts its work and its memory toward the limits of the run.
package stdlib

import "github.com/troupedb/troupe/coordinator/lua"

// Options holds what the libraries need from the host. Both fields must be set.
type Options struct {
	// Compile compiles a text for load and loadstring, which return the text of its error to the script. It must count
	// its own work and memory.
	Compile func(text, source string) (*lua.Chunk, error)
	// Random is the generator of math.random.
	Random *Random
}

// Open adds the libraries to the globals of s, and sets the metatable of strings.
func Open(s *lua.State, opts Options) {
	openBase(s, opts)
	strings := s.NewLibrary(stringFunctions).Value()
	s.Define(s.Globals, "string", strings)
	s.StringMetatable = s.NewTable(0, 1)
	s.Define(s.StringMetatable, "__index", strings)
	s.Define(s.Globals, "table", s.NewLibrary(tableFunctions).Value())
	s.Define(s.Globals, "coroutine", s.NewLibrary(coroutineFunctions).Value())
	s.Define(s.Globals, "math", mathLibrary(s, opts.Random).Value())
	s.Define(s.Globals, "bit", s.NewLibrary(bitFunctions).Value())
}
