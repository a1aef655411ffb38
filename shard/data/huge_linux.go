package data

import (
	"errors"
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"
)

// mapFlags lets the spare capacity of an extent exceed the machine's memory.
const mapFlags = unix.MAP_NORESERVE

// adviseHuge requests transparent huge pages. If they are unavailable, regular pages work but are slower.
func adviseHuge(b []byte) { _ = unix.Madvise(b, unix.MADV_HUGEPAGE) }

// adviseSmall disables huge pages for b, so that parts of it stay released after they are discarded.
func adviseSmall(b []byte) { _ = unix.Madvise(b, unix.MADV_NOHUGEPAGE) }

// dropPages replaces whole pages of an extent with zeros that take no memory, and reports whether it could.
func dropPages(b []byte) bool { return unix.Madvise(b, unix.MADV_DONTNEED) == nil }

// movePages gives the pages of src to dst without copying them, and leaves zeros in src. Both must have the same length
// and be aligned to pages, and src must lie within one of the kernel's mappings. It returns false if the kernel has
// refused without changing anything, as it does before Linux 5.7.
func movePages(dst, src []byte) bool {
	const flags = unix.MREMAP_MAYMOVE | unix.MREMAP_FIXED | unix.MREMAP_DONTUNMAP
	size := uintptr(len(src))
	_, err := unix.MremapPtr(unsafe.Pointer(&src[0]), size, unsafe.Pointer(&dst[0]), size, flags)
	if errors.Is(err, unix.ENOMEM) || errors.Is(err, unix.EFAULT) { // dst may have been unmapped.
		panic(fmt.Sprintf("data: moving %d bytes: %v", size, err))
	}
	return err == nil
}
