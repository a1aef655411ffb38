// Package script runs Lua for EVAL and FCALL. An Engine caches compiled scripts and pools interpreters. Engine.Run
// executes one script, passes each redis.call to a Caller, and appends the script's result as one RESP reply.
//
// The language itself is in package lua. This package adds what Redis adds: the library "redis", the conversion of
// replies, function libraries and the debugger. Globals and libraries are read-only, which keeps a pooled interpreter
// clean between scripts. KEYS and ARGV are rebuilt in place for each run.
//
// A Library holds the source code from FUNCTION LOAD and the names of the functions that the code registers. Each
// interpreter runs that code when it first needs one of the functions.
//
// A run is bounded by a kill flag, a budget of steps and a memory limit. The Caller can also terminate it by panicking
// with an Abort. A script cannot catch any of these terminations. The package uses no goroutines, clocks, files or
// global randomness.
package script
