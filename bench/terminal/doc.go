// Package terminal formats command-line output: colors, line wrapping, logs, and suggested commands that can be pasted.
//
// By convention, a suggested command is written in backquotes and starts with troupe, as in `troupe cluster status`. A
// Screen replaces that first word to match how the program was invoked: `go run ./cmd/troupe`, `./troupe` or `troupe`.
package terminal
