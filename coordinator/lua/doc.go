// Package lua is a virtual machine for Lua 5.1. Its subpackages hold the parser (syntax), the compiler (codegen) and
// the libraries (stdlib and codec). docs/internals/lua.md describes the design.
//
// The machine is meant for programs that are not trusted. It counts the time and memory that a run uses, and it has no
// access to goroutines, clocks, files or addresses, so a run is reproducible.
//
// Errors are panics. State.TryCall recovers the ones that a script can catch. All others reach the host, including a
// Halt and any panic of a native function, and the host must then call State.Reset.
package lua
