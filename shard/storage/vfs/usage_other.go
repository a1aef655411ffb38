//go:build !linux && !darwin

package vfs

// Usage implements Disk. It returns 0, because disk usage is not available on this platform.
func (OS) Usage(string) float64 { return 0 }

// Available implements Disk.
func (OS) Available(string) int64 { return Unlimited }
