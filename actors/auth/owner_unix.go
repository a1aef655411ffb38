//go:build unix

package auth

import (
	"io/fs"
	"syscall"
)

const hasUnixPermissions = true

// ownerOf returns the user ID of a file's owner.
func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }
