// Package cli holds what the commands of troupe share: the connection to a node and its flags, help and usage errors,
// environment variables, confirmations, and the output of numbers, progress and logs.
//
// The packages beside it each implement a group of commands. They import cli, but not each other. Tests that run a
// command line or start a node belong in cmd/troupe, because each test binary that links the server is slow to build.
package cli
