//go:build unix

package data

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"
)

// mapMemory maps n zeroed bytes outside the Go heap, aligned to blockBytes. The memory is never unmapped, only
// discarded.
func mapMemory(n int) []byte {
	b, err := unix.Mmap(-1, 0, n+blockBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE|mapFlags)
	if err != nil {
		// Running out of memory is fatal, as it is for the Go heap.
		panic(fmt.Sprintf("data: mapping %d bytes: %v", n, err))
	}
	skip := int(-uintptr(unsafe.Pointer(unsafe.SliceData(b))) & (blockBytes - 1))
	b = b[skip : skip+n]
	adviseHuge(b)
	return b
}

// discard releases the physical memory of b to the operating system. b remains usable.
func discard(b []byte) {
	// A failure only wastes memory until the page is reused.
	_ = unix.Madvise(b, unix.MADV_DONTNEED)
}
