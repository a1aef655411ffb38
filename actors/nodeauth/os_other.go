//go:build !unix

package nodeauth

import (
	"io/fs"
	"math"
	"os"
)

const hasUnixPermissions = false

// ownerOf returns the current user, because files have no numeric owner on this system.
func ownerOf(fs.FileInfo) int { return os.Geteuid() }

// fileLimit returns how many files the process may have open.
func fileLimit() uint64 { return math.MaxUint64 }
