// Package terminal formats command-line output: colors, line wrapping, logs, and suggested commands that can be pasted.
//
// By convention, a message names a command in backquotes and starts it with troupe, such as `troupe cluster status`.
// Screen replaces that first word with the way this program was invoked: `go run ./cmd/troupe`, `./troupe` or `troupe`.
package terminal
