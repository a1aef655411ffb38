package gcpolicy

import (
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/bulk"
)

const (
	// ceilingPercent is the part of the available memory within which the collector tries to keep the process. The rest
	// covers the kernel's memory for sockets and files, and growth between two samples.
	ceilingPercent = 88
	// minGarbagePercent is the garbage, as a percentage of the live heap, that is allowed even above the ceiling. The
	// collector would otherwise run without pause, and free nothing.
	minGarbagePercent = 3
	// reclaimPercent is the part of the limit above which unused memory is released at once.
	reclaimPercent = 92
	// relaxedInterval replaces sampleInterval while the process uses less than a quarter of its limit.
	relaxedInterval = time.Second
)

// LimitTo makes the collector run more often as the process approaches the memory of its container or machine, which is
// limit bytes. The usual allowance for garbage would otherwise get a full node killed, above all while it loads its
// data. resident returns the memory of the process in bytes. The function does nothing if the limit is 0 or GOMEMLIMIT
// is set.
func LimitTo(limit int64, resident func() int64) (stop func()) {
	if _, ok := os.LookupEnv("GOMEMLIMIT"); ok || limit == 0 {
		return func() {}
	}
	bulk.SetReclaimer(func(n int) { makeRoom(int64(n), limit, resident) })
	stopped, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		defer debug.SetMemoryLimit(math.MaxInt64)
		for current := int64(0); ; {
			memory, interval := readMemory(resident()), sampleInterval
			if memory.resident < limit/4 {
				interval = relaxedInterval
			}
			if memory.resident > limit/100*reclaimPercent {
				releaseCaches()
			}
			// Each change stops the world, so small ones are skipped.
			if next := memory.goLimit(limit); max(next-current, current-next) > limit/100 {
				current = next
				debug.SetMemoryLimit(next)
			}
			select {
			case <-time.After(interval):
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

// makeRoom releases all unused memory if n more bytes would bring the process close to its limit. That delays the
// caller by a collection, so it is not done for less than a hundredth of the limit, which the concurrent collector
// keeps up with.
func makeRoom(n, limit int64, resident func() int64) {
	if n > limit/100 && resident()+n > limit/100*reclaimPercent {
		releaseCaches()
		debug.FreeOSMemory()
	}
}

// releaseCaches gives up the unused buffers that are kept for speed.
func releaseCaches() {
	data.ReleaseIdleExtents()
	bulk.Trim()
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

// goLimit returns the value for debug.SetMemoryLimit if limit bytes are available.
func (m processMemory) goLimit(limit int64) int64 {
	outsideRuntime := max(m.resident-m.runtime, 0)
	return max(limit/100*ceilingPercent-outsideRuntime, m.needed+m.live/100*minGarbagePercent+garbageBytes)
}
