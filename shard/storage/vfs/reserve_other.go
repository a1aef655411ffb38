//go:build !linux

package vfs

// Reserve implements File.
func (file) Reserve(int64) error { return nil }
