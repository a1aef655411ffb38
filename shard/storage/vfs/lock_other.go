//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package vfs

import "os"

// Lock does nothing on this platform, which lacks file locks that are released when their process exits.
func Lock(*os.File) error { return nil }
