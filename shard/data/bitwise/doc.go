// Package bitwise combines byte slices bit by bit, with vector instructions where the processor has them.
//
// Every function writes len(dst) bytes and panics if an operand is shorter than that. dst may be the same memory as an
// operand, but must not overlap one in any other way. A call cannot be preempted, so long slices should be combined in
// blocks.
package bitwise
