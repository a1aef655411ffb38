//go:build unix

package stats

import (
	"time"

	"golang.org/x/sys/unix"
)

// CPUTimes returns the CPU time that the process has used.
func CPUTimes() (system, user time.Duration) {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		return 0, 0 // cannot fail with these arguments
	}
	return time.Duration(u.Stime.Nano()), time.Duration(u.Utime.Nano())
}
