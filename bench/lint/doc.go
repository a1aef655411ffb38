// Package lint checks the design rules that general-purpose linters cannot express: imports point in one direction,
// third-party libraries are confined to the packages that wrap them, state machines are deterministic, and every
// package is documented. The rules are tests, so `go test ./bench/lint` reports each violation.
package lint
