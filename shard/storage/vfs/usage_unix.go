//go:build linux || darwin

package vfs

import "golang.org/x/sys/unix"

// Usage implements Disk. It computes the fraction as df does.
func (OS) Usage(path string) float64 {
	var st unix.Statfs_t
	if unix.Statfs(path, &st) != nil {
		return 0
	}
	used := st.Blocks - st.Bfree
	return float64(used) / float64(max(used+st.Bavail, 1))
}

// Available implements Disk.
func (OS) Available(path string) int64 {
	var st unix.Statfs_t
	if unix.Statfs(path, &st) != nil || st.Blocks == 0 {
		return Unlimited
	}
	return int64(st.Bavail) * int64(st.Bsize)
}
