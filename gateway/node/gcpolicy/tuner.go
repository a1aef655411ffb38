package gcpolicy

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/shard/data/bulk"
)

// sampleInterval is how often the heap is sampled. It bounds how stale the GC percentage can be while the heap grows
// quickly.
const sampleInterval = 100 * time.Millisecond

// Tuner adjusts the garbage collector of this process until it is stopped.
type Tuner struct {
	policy     policy
	trimmer    trimSchedule
	executable executablePages
	node       Readings
	stop       chan struct{}
	done       chan struct{}
}

// Readings provides the readings of a node that the policy depends on.
type Readings struct {
	// CommandCount returns the number of commands served so far. Periodic collections are forced only if it has
	// changed.
	CommandCount func() uint64
	// UsedMemory returns the bytes in use. Memory is released after that number has fallen.
	UsedMemory func() int64
	// ScriptMemory returns the bytes that running scripts use.
	ScriptMemory func() int
}

// Start starts a Tuner. minimizeHeap trades CPU for a smaller heap, which suits a mostly idle process. If GOGC is set
// in the environment, the Tuner does nothing.
func Start(c *clock.Clock, node Readings, minimizeHeap bool) *Tuner {
	t := &Tuner{
		policy: policy{minimizeHeap: minimizeHeap}, node: node, stop: make(chan struct{}), done: make(chan struct{}),
	}
	if _, ok := os.LookupEnv("GOGC"); ok {
		close(t.done)
		return t
	}
	go t.run(c.NewSharedTicker(sampleInterval))
	return t
}

// Stop stops the Tuner and leaves the GC percentage at its current value.
func (t *Tuner) Stop() {
	close(t.stop)
	<-t.done
}

func (t *Tuner) run(ticker *clock.Ticker) {
	defer close(t.done)
	defer ticker.Stop()
	readings := [...]metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
	}
	for {
		select {
		case <-ticker.C:
		case <-t.stop:
			return
		}
		metrics.Read(readings[:])
		s := sample{
			now: time.Now(), commandCount: t.node.CommandCount(),
			used: t.node.UsedMemory(), scripts: uint64(t.node.ScriptMemory()),
			cycles: readings[0].Value.Uint64(), live: readings[1].Value.Uint64(), heap: readings[2].Value.Uint64(),
		}
		if t.trimmer.due(&s) {
			bulk.Trim()
		}
		s.retained = s.heap + readings[3].Value.Uint64() + readings[4].Value.Uint64()
		t.apply(&s)
	}
}

func (t *Tuner) apply(s *sample) {
	percent, collect := t.policy.step(s)
	if percent != 0 {
		debug.SetGCPercent(percent)
	}
	switch {
	case t.policy.shouldRelease(s):
		debug.FreeOSMemory() // this also runs a collection
		t.executable.release()
	case collect:
		runtime.GC()
	default:
		return
	}
	t.policy.lastForcedDuration = time.Since(s.now)
}

// LongestPause returns the longest stop-the-world GC pause so far, rounded up to the resolution of the runtime's
// histogram.
func LongestPause() time.Duration {
	readings := []metrics.Sample{{Name: "/sched/pauses/total/gc:seconds"}}
	metrics.Read(readings)
	return longestInHistogram(readings[0].Value.Float64Histogram())
}

func longestInHistogram(h *metrics.Float64Histogram) time.Duration {
	for i := len(h.Counts) - 1; i >= 0; i-- {
		if h.Counts[i] == 0 {
			continue
		}
		bound := h.Buckets[i+1]
		if math.IsInf(bound, 1) {
			bound = h.Buckets[i]
		}
		return time.Duration(bound * float64(time.Second))
	}
	return 0
}
