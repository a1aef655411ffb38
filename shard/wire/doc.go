// Package wire implements the binary encoding of saga requests, saga responses and forwarded commands between nodes.
// Numbers are unsigned varints, and byte strings are prefixed with their length. Commands are identified by their
// numbers, which are the same in all versions (see command.Spec). A node is never sent a command that it does not
// support.
//
// Input from the network is not trusted. Every length and count is checked against the remaining input and a named
// limit, and anything malformed is an error. Parsed values point into the frame unless a function says that it copies
// them.
package wire
