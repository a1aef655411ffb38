// Package syntax checks Lua 5.1 text, and says what is wrong in the words of Lua's own parser. The parser of gopher-lua
// only says "syntax error", has no limit on nesting, and takes some of Lua 5.2.
package syntax
