//go:build !amd64 && !arm64

package data

import "unsafe"

// prefetch does nothing here: lookups wait for memory one after the other.
func prefetch(unsafe.Pointer) {}

func prefetchLines(_, _ unsafe.Pointer) {}
