//go:build amd64 || arm64

package data

import "unsafe"

// prefetch hints the processor to load the cache line at p. It does not dereference p, so any address is allowed.
//
//go:noescape
func prefetch(p unsafe.Pointer)

// prefetchLines prefetches all cache lines from the one containing first to the one containing last.
//
//go:noescape
func prefetchLines(first, last unsafe.Pointer)

// prefetchForWrite is like prefetch, but also takes the line away from the other cores.
//
//go:noescape
func prefetchForWrite(p unsafe.Pointer)
