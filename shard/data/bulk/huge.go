package bulk

import (
	"slices"
	"sync/atomic"
)

// IsHuge reports whether b is too long for the pool. A few copies of such a buffer can exhaust a node's memory.
func IsHuge(b []byte) bool { return len(b) > MaxPooled }

// Adopt is like Append, but returns src itself if that is huge and dst is empty. A huge src must therefore be on the Go
// heap, and must not be modified afterwards.
func Adopt(dst, src []byte) []byte {
	if IsHuge(src) && len(dst) == 0 {
		return src
	}
	return Append(dst, src)
}

// Reserve is like slices.Grow, but copies large slices in chunks. It then reserves at least one extra chunk, so that
// appending a few bytes after a large value does not cause another reallocation.
func Reserve(b []byte, n int) []byte {
	if len(b)+n <= max(cap(b), chunkSize) {
		return slices.Grow(b, n)
	}
	return Append(allocate(max(len(b)+n+chunkSize, len(b)+len(b)/2)), b)
}

var reclaimer atomic.Pointer[func(n int)]

// SetReclaimer sets the function that MakeRoom calls. It may be called on any goroutine, with any locks held.
func SetReclaimer(reclaim func(n int)) { reclaimer.Store(&reclaim) }

// MakeRoom must precede an allocation of n bytes that can be huge. It gives a process that is near its memory limit the
// chance to release garbage first, because the concurrent collector would do so too late.
func MakeRoom(n int) {
	if reclaim := reclaimer.Load(); n > MaxPooled && reclaim != nil {
		(*reclaim)(n)
	}
}

// allocate returns an empty buffer with a capacity of n bytes.
func allocate(n int) []byte {
	MakeRoom(n)
	return make([]byte, 0, n)
}
