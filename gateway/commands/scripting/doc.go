// Package scripting implements the Lua debugger and the SCRIPT and FUNCTION commands, which manage the script cache and
// the function libraries. Scripts are executed by coordinator/script.
package scripting
