//go:build !linux

package vfs

// Reserve is File's.
func (file) Reserve(int64) error { return nil }
