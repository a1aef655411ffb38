//go:build linux || darwin

package server

import (
	"math"
	"syscall"
)

// openFiles returns how many files this process may have open, after it has asked the
// system for as many as need, if that is more.
func openFileLimit(need int64) int64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return math.MaxInt64 // nothing is known: the system refuses what is too much
	}
	want := uint64(max(need, 0))
	if limit.Cur >= want {
		return clampToInt64(limit.Cur)
	}
	// Up to the hard limit everybody may go, beyond it only those with special rights.
	for _, next := range []syscall.Rlimit{{Cur: want, Max: max(want, limit.Max)}, {Cur: min(want, limit.Max), Max: limit.Max}} {
		if syscall.Setrlimit(syscall.RLIMIT_NOFILE, &next) == nil {
			return clampToInt64(next.Cur)
		}
	}
	return clampToInt64(limit.Cur)
}

// bounded is a limit as a number, which may be that for none.
func clampToInt64(limit uint64) int64 { return int64(min(limit, math.MaxInt64)) }
