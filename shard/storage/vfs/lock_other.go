//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package vfs

import "io/fs"

// Lock implements Handle. It does nothing on this platform, which lacks locks that end with their process.
func (file) Lock() error { return nil }

// sameDevice reports whether two files are on one file system, which this platform does not reveal.
func sameDevice(_, _ fs.FileInfo) bool { return true }
