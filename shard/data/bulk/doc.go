// Package bulk copies byte slices that may be hundreds of megabytes long.
//
// Go cannot preempt a goroutine in the middle of a copy. If a garbage collection starts, all other goroutines stay
// stopped until the copy finishes. Copying 256 MB into fresh memory takes a second on a virtual machine, and a node
// that pauses for two seconds loses its lease. Large copies are therefore made in chunks.
package bulk
