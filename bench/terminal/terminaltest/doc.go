// Package terminaltest provides a pseudo-terminal for testing output that depends on a terminal.
package terminaltest
