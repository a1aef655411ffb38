// Package script runs Lua for EVAL and FCALL. An Engine caches compiled scripts and
// pools interpreters; Run executes one script against a Caller, who executes
// redis.call, and appends the script's result as one RESP reply.
//
// The parser and the virtual machine are gopher-lua's. Between them, a rewriter
// (rewrite*.go) and a code generator (package codegen) remove its differences
// from Lua 5.1 and make what a script can grow countable.
// Libraries, patterns and number formats are our own, so that each
// has a limit. Globals and libraries are read-only proxies, so a pooled
// interpreter stays clean between scripts, and compiled code reads the usual ones
// past the proxies. KEYS and ARGV are made anew in place for each run.
//
// A Library is code and the names of its functions. An interpreter runs that code when
// it first needs one of them (host.go).
//
// A script that is debugged is compiled with a call before each statement (rewrite_debug.go), in
// which the debugger may stop (debug*.go).
//
// A run is bounded by a kill flag, a step budget and a memory limit (meter.go).
// Ending a run, also by Abort, cannot be caught by the script. The package
// has no goroutine, clock, file or global randomness.
package script
