// Package bitwise combines, counts and searches the bits of byte slices, with vector instructions where the processor
// has them.
//
// A function with a dst writes len(dst) bytes and panics if an operand is shorter than that. dst may be the same memory
// as an operand, but must not overlap one in any other way. A call cannot be preempted, so long slices should be
// processed in blocks.
package bitwise
