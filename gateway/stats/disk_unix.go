//go:build linux || darwin

package stats

import "golang.org/x/sys/unix"

// DiskUsed returns which part of a folder's file system is used, from 0 to 1, as df does. It is 0 if the system does not tell.
func DiskUsed(dir string) float64 {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return 0
	}
	used := st.Blocks - st.Bfree
	return float64(used) / float64(max(used+st.Bavail, 1))
}
