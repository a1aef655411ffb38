// Package lua holds the values and tables of a virtual machine for Lua 5.1.
package lua
