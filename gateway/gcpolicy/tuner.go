package gcpolicy

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// sampleInterval is how often the heap is sampled. It bounds how stale the GC percentage can be while the heap grows
// quickly.
const sampleInterval = 100 * time.Millisecond

// Tuner adjusts the garbage collector of this process until it is stopped.
type Tuner struct {
	policy     policy
	executable executablePages
	activity   func() uint64
	stop       chan struct{}
	done       chan struct{}
}

// Start starts a Tuner. activity returns the number of commands served so far; periodic collections are forced only if
// it has changed. small minimizes the heap, for a mostly idle process. If GOGC is set in the environment, the Tuner
// does nothing.
func Start(activity func() uint64, small bool) *Tuner {
	c := &Tuner{policy: policy{small: small}, activity: activity, stop: make(chan struct{}), done: make(chan struct{})}
	if _, ok := os.LookupEnv("GOGC"); ok {
		close(c.done)
		return c
	}
	go c.run()
	return c
}

// Stop stops the Tuner and leaves the GC percentage at its current value.
func (c *Tuner) Stop() {
	close(c.stop)
	<-c.done
}

func (c *Tuner) run() {
	defer close(c.done)
	t := time.NewTicker(sampleInterval)
	defer t.Stop()
	read := [...]metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
	}
	for {
		select {
		case <-t.C:
		case <-c.stop:
			return
		}
		metrics.Read(read[:])
		s := sample{
			now: time.Now(), activity: c.activity(),
			cycles: read[0].Value.Uint64(), live: read[1].Value.Uint64(), heap: read[2].Value.Uint64(),
		}
		s.retained = s.heap + read[3].Value.Uint64() + read[4].Value.Uint64()
		c.apply(&s)
	}
}

func (c *Tuner) apply(s *sample) {
	percent, collect := c.policy.step(s)
	if percent != 0 {
		debug.SetGCPercent(percent)
	}
	switch {
	case c.policy.shouldRelease(s):
		debug.FreeOSMemory() // this also runs a collection
		c.executable.release()
	case collect:
		runtime.GC()
	default:
		return
	}
	c.policy.cost = time.Since(s.now)
}

// LongestPause returns the longest stop-the-world GC pause so far, rounded up to the resolution of the runtime's
// histogram.
func LongestPause() time.Duration {
	read := []metrics.Sample{{Name: "/sched/pauses/total/gc:seconds"}}
	metrics.Read(read)
	return longest(read[0].Value.Float64Histogram())
}

func longest(h *metrics.Float64Histogram) time.Duration {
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
