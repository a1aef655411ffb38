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
