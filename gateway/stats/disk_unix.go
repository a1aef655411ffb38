//go:build linux || darwin

package stats

import "golang.org/x/sys/unix"

// DiskUsed returns the used fraction of a directory's file system, from 0 to 1, computed as df does. It returns 0 if
// the usage is unavailable.
func DiskUsed(dir string) float64 {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return 0
	}
	used := st.Blocks - st.Bfree
	return float64(used) / float64(max(used+st.Bavail, 1))
}
