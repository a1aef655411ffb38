//go:build linux || darwin

package filebudget

import (
	"math"
	"syscall"
)

// openFileLimit returns the process's open file limit. If the limit is below need, it first tries to raise it.
func openFileLimit(need int64) int64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return math.MaxInt64 // the limit is unknown, so leave enforcement to the OS
	}
	want := uint64(max(need, 0))
	if limit.Cur >= want {
		return clampToInt64(limit.Cur)
	}
	// Raising the hard limit requires privileges, so fall back to raising only the soft limit.
	for _, next := range []syscall.Rlimit{
		{Cur: want, Max: max(want, limit.Max)},
		{Cur: min(want, limit.Max), Max: limit.Max},
	} {
		if syscall.Setrlimit(syscall.RLIMIT_NOFILE, &next) == nil {
			return clampToInt64(next.Cur)
		}
	}
	return clampToInt64(limit.Cur)
}

// clampToInt64 converts a resource limit, which may be RLIM_INFINITY, to an int64.
func clampToInt64(limit uint64) int64 { return int64(min(limit, math.MaxInt64)) }
