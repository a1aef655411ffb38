//go:build !unix

package auth

import (
	"io/fs"
	"os"
)

const hasUnixPermissions = false

// ownerOf returns the current user, because files have no numeric owner on this system.
func ownerOf(fs.FileInfo) int { return os.Geteuid() }
