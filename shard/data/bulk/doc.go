// Package bulk copies byte slices that may be hundreds of megabytes long.
//
// Go cannot preempt a goroutine during a single copy, and a garbage collection keeps all other goroutines stopped while
// it waits for that one. Copying 256 MB into fresh memory takes a second on a virtual machine, and a node that pauses
// for two seconds loses its lease. Large copies are therefore made in chunks.
package bulk
