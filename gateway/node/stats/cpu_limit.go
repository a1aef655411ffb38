package stats

import (
	"fmt"
	"io/fs"
	"path"
	"strings"
)

// Millicores returns how much of its processors the process may use, in thousandths of a core. That is less than all
// if its control group, or one above it, has a quota. root is the root directory, and cores is runtime.NumCPU.
// GOMAXPROCS cannot tell, because it is never less than two.
func Millicores(root fs.FS, cores int) int64 {
	limit := 1000 * int64(cores)
	read := func(elems ...string) string {
		text, _ := fs.ReadFile(root, path.Join(elems...)) // A file that is missing sets no limit.
		return strings.TrimSpace(string(text))
	}
	for line := range strings.Lines(read("proc/self/cgroup")) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // the hierarchy, its controllers, and the group
		if len(fields) < 3 {
			continue
		}
		for group, last := fields[2], ""; group != last; group, last = path.Dir(group), group {
			dir := path.Join("sys/fs/cgroup", fields[1], group)
			text := read(dir, "cpu.max") + read(dir, "cpu.cfs_quota_us") + " " + read(dir, "cpu.cfs_period_us")
			var quota, period int64
			if _, err := fmt.Sscan(text, &quota, &period); err == nil && quota > 0 && period > 0 {
				limit = min(limit, 1000*quota/period)
			}
		}
	}
	return limit
}
