package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

// suspended returns the difference between CLOCK_BOOTTIME, which runs during suspension, and CLOCK_MONOTONIC, which
// does not.
func suspended() (time.Duration, bool) {
	var awake, sinceBoot unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC, &awake) != nil ||
		unix.ClockGettime(unix.CLOCK_BOOTTIME, &sinceBoot) != nil {
		return 0, false
	}
	return time.Duration(sinceBoot.Nano() - awake.Nano()), true
}
