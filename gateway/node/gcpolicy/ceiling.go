package gcpolicy

import (
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// ceilingPercent is the part of a container's memory within which the collector tries to keep the process. The rest
	// covers the kernel's memory for sockets and files, and growth between two samples.
	ceilingPercent = 88
	// minGarbagePercent is the garbage, as a percentage of the live heap, that is allowed even above the ceiling. The
	// collector would otherwise run without pause, and free nothing.
	minGarbagePercent = 3
)

// LimitToContainer makes the collector run more often as the process approaches a container's limit, which is in bytes.
// The usual allowance for garbage would otherwise get a full node killed, above all while it loads its data. resident
// returns the memory of the process in bytes. The function does nothing if the limit is 0 or GOMEMLIMIT is set.
func LimitToContainer(limit int64, resident func() int64) (stop func()) {
	if _, ok := os.LookupEnv("GOMEMLIMIT"); ok || limit == 0 {
		return func() {}
	}
	stopped, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		defer debug.SetMemoryLimit(math.MaxInt64)
		ticker := time.NewTicker(sampleInterval)
		defer ticker.Stop()
		for current := int64(0); ; {
			// Each change stops the world, so small ones are skipped.
			if next := readMemory(resident()).goLimit(limit); max(next-current, current-next) > limit/100 {
				current = next
				debug.SetMemoryLimit(next)
			}
			select {
			case <-ticker.C:
			case <-stopped:
				return
			}
		}
	}()
	return func() {
		close(stopped)
		<-done
	}
}

// processMemory holds sizes in bytes.
type processMemory struct {
	resident int64 // the whole process, including the arenas, which the Go runtime does not know
	runtime  int64 // what Go's memory limit applies to
	// needed is the part of runtime that a collection cannot release. live is the part of that in live objects.
	needed, live int64
}

func readMemory(resident int64) processMemory {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	m := processMemory{resident: resident, runtime: value(0) - value(1), live: value(4)}
	m.needed = m.runtime - value(2) - value(3) + m.live
	return m
}

// goLimit returns the value for debug.SetMemoryLimit in a container with the given limit.
func (m processMemory) goLimit(limit int64) int64 {
	outsideRuntime := max(m.resident-m.runtime, 0)
	return max(limit/100*ceilingPercent-outsideRuntime, m.needed+m.live/100*minGarbagePercent+garbageBytes)
}
