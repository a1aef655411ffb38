//go:build unix

package nodeauth

import (
	"io/fs"
	"math"
	"syscall"
)

const hasUnixPermissions = true

// ownerOf returns the user ID of a file's owner.
func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

// fileLimit returns how many files the process may have open.
func fileLimit() uint64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return math.MaxUint64
	}
	return uint64(limit.Cur)
}
