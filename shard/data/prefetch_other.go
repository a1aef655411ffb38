//go:build !amd64 && !arm64

package data

import "unsafe"

// prefetch is a no-op on this architecture, so cache misses are not overlapped.
func prefetch(unsafe.Pointer) {}

func prefetchLines(_, _ unsafe.Pointer) {}

func prefetchForWrite(unsafe.Pointer) {}
