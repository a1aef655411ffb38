package data

import "golang.org/x/sys/unix"

// adviseHuge requests transparent huge pages. If they are unavailable, regular pages work but are slower.
func adviseHuge(b []byte) { _ = unix.Madvise(b, unix.MADV_HUGEPAGE) }

// adviseSmall disables huge pages for b, so that parts of it stay released after they are discarded.
func adviseSmall(b []byte) { _ = unix.Madvise(b, unix.MADV_NOHUGEPAGE) }

// dropPages replaces whole pages of an extent with zeros that take no memory, and reports whether it could.
func dropPages(b []byte) bool { return unix.Madvise(b, unix.MADV_DONTNEED) == nil }
