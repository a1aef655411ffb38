package gcpolicy

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// lookEvery is how often the heap is looked at: a heap that grows by a gigabyte a
// second is collected at a percentage which is at most this old.
const sampleInterval = 100 * time.Millisecond

// Collector watches the heap of this process until it is stopped.
type Tuner struct {
	policy     policy
	executable executablePages
	activity   func() uint64
	stop       chan struct{}
	done       chan struct{}
}

// Start starts watching. activity returns the number of commands served so far;
// while it stands still no collection is started. small keeps the heap as small as
// can be, for a process that has little to do. It returns a Collector that
// does nothing where the environment sets GOGC.
func Start(activity func() uint64, small bool) *Tuner {
	c := &Tuner{policy: policy{small: small}, activity: activity, stop: make(chan struct{}), done: make(chan struct{})}
	if _, ok := os.LookupEnv("GOGC"); ok {
		close(c.done)
		return c
	}
	go c.run()
	return c
}

// Stop ends the watching; the percentage stays as it is.
func (c *Tuner) Stop() {
	close(c.stop)
	<-c.done
}

func (c *Tuner) run() {
	defer close(c.done)
	t := time.NewTicker(sampleInterval)
	defer t.Stop()
	read := [...]metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/objects:bytes"},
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
		debug.FreeOSMemory() // which collects
		c.executable.release()
	case collect:
		runtime.GC()
	default:
		return
	}
	c.policy.cost = time.Since(s.now)
}

// LongestPause returns the longest time for which a collection has stopped all
// of the process, rounded up to the grain of Go's histogram.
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
