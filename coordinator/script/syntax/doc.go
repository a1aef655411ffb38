// Package syntax checks Lua 5.1 source and reports errors with the same messages as Lua's own parser. The parser in
// gopher-lua only says "syntax error", has no nesting limit, and accepts some Lua 5.2 syntax.
package syntax
