// Package script runs Lua for EVAL and FCALL. An Engine caches compiled scripts and pools interpreters. Engine.Run
// executes one script, passes each redis.call to a Caller, and appends the script's result as one RESP reply.
//
// The parser and the virtual machine come from gopher-lua. Between them, a rewriter and a code generator (package
// codegen) remove gopher-lua's differences from Lua 5.1 and make a script's memory growth measurable. The standard
// libraries, pattern matching and number formatting are implemented here, so that each can enforce limits. Globals and
// libraries are read-only proxies, which keeps a pooled interpreter clean between scripts. For speed, compiled code
// reads the most common names without the proxies, which is safe because no script can change them. KEYS and ARGV are
// rebuilt in place for each run.
//
// A Library holds the source code from FUNCTION LOAD and the names of the functions that the code registers. Each
// interpreter runs that code when it first needs one of the functions.
//
// For debugging, a script is compiled with a call to the debugger before each statement.
//
// A run is bounded by a kill flag, an instruction budget and a memory limit. The Caller can also terminate it by
// panicking with an Abort. A script cannot catch any of these terminations. The package uses no goroutines, clocks,
// files or global randomness.
package script
