// Package scripting implements SCRIPT and FUNCTION, which manage the script cache and the function libraries, and the
// Lua debugger. Scripts are executed by coordinator/script.
package scripting
