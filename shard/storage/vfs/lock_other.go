//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package vfs

// Lock implements Handle. It does nothing on this platform, which lacks locks that end with their process.
func (file) Lock() error { return nil }
