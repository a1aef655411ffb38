//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package vfs

import "os"

// Lock does nothing where locks do not end with their process.
func Lock(*os.File) error { return nil }
