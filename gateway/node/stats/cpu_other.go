//go:build !unix

package stats

import (
	"runtime/metrics"
	"time"
)

// CPUTimes returns the CPU time that the process has used, as estimated by the Go runtime. The runtime does not measure
// system time, so garbage collection time takes its place.
func CPUTimes() (system, user time.Duration) {
	s := []metrics.Sample{{Name: "/cpu/classes/gc/total:cpu-seconds"}, {Name: "/cpu/classes/user:cpu-seconds"}}
	metrics.Read(s)
	return time.Duration(s[0].Value.Float64() * 1e9), time.Duration(s[1].Value.Float64() * 1e9)
}
