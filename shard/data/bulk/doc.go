// Package bulk copies byte slices that may be hundreds of megabytes long, and recycles the buffers that they pass
// through.
//
// Go cannot preempt a goroutine in the middle of a copy. If a garbage collection starts, all other goroutines stay
// stopped until the copy finishes. Copying 256 MB into fresh memory takes a second on a virtual machine, and a node
// that pauses for two seconds loses its lease. Large copies are therefore made in chunks.
//
// A new buffer costs more than the copy that fills it, because it must be cleared, faulted in and collected. Buffers
// that hold data only in transit therefore come from a process-wide pool; see Get. All functions are safe for
// concurrent use.
package bulk
