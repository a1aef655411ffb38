// Package bulk copies bytes that may be hundreds of megabytes.
//
// Go cannot stop a goroutine inside one copy, and a collection stops all others while it waits for that one. A copy of
// 256 MB into fresh memory takes a second on a virtual machine, and a node that stands still for two loses its lease. So
// large copies are made in pieces.
package bulk
