package gcpolicy

import "time"

const (
	// garbageBytes is the amount of garbage that is allowed regardless of heap size.
	garbageBytes = 8 << 20
	// garbagePercent is the additional garbage allowed, as a percentage of the live heap. A lower value saves little
	// memory, and the CPU cost is proportional to 1/garbagePercent.
	garbagePercent = 25
	// maxPercent caps the GC percentage that is computed from garbageBytes and garbagePercent. It is Go's default.
	maxPercent = 100
	// smallHeap is the size to which a small heap may grow before it is collected, provided that the GC percentage
	// stays within maxSmallHeapPercent. Lua scripts produce garbage quickly, and collecting every few megabytes would
	// cost a tenth of their run time.
	smallHeap           = 24 << 20
	maxSmallHeapPercent = 400
	// A large script's memory grows from nothing in every run, which would take many collections. For
	// scriptPeakLifetime after such a run, smallHeap is therefore raised by twice that memory, but by at most
	// maxScriptHeap.
	maxScriptHeap      = 128 << 20
	scriptPeakLifetime = 2 * time.Second
	// percentStep is the smallest change in the GC percentage that is applied, because each change stops the world.
	percentStep = 5
	// minForcedInterval is the minimum time from any collection to the next forced collection. The interval doubles, up
	// to maxForcedInterval, whenever a forced collection frees less than 1/minYieldDivisor of the heap.
	minForcedInterval = 10 * time.Second
	maxForcedInterval = 30 * time.Second
	minYieldDivisor   = 16
	// When the live heap doubles, intervalAfterSpike replaces minForcedInterval for the next collectionsAfterSpike
	// collections. The spike may come from one large command, whose memory should be reclaimed soon.
	intervalAfterSpike    = time.Second
	collectionsAfterSpike = 2
	// costFactor limits forced collections to 5% of wall-clock time. After a forced collection, the next must wait at
	// least costFactor times that collection's duration.
	costFactor = 20
	// minForcedHeap is the heap size below which forcing a collection is not worthwhile.
	minForcedHeap = 16 << 20
	// idleAfter is how long a node must serve no commands to count as idle. An idle node returns memory to the
	// operating system if it holds at least minReleaseBytes more than it needs.
	idleAfter       = time.Second
	minReleaseBytes = 4 << 20
	// Even a busy node returns memory once its usage has stayed below its peak for shrunkAfter, by at least
	// minShrinkBytes and 1/shrinkDivisor of the peak.
	shrunkAfter    = 10 * time.Second
	minShrinkBytes = 1 << 20
	shrinkDivisor  = 32
	// busyTrimInterval is how often a node that serves commands drops its unused pooled buffers. A busy node needs many
	// of them, such as the chunks of the replication backlog, only a few times a second.
	busyTrimInterval = 2 * time.Second
	// minimalPercent is the GC percentage used when Start is asked to minimize the heap.
	minimalPercent = 50
)

// sample is a reading of the heap, and the input to policy.
type sample struct {
	now          time.Time
	cycles       uint64 // collections so far
	live         uint64 // live bytes after the last collection
	heap         uint64 // current heap bytes, including garbage
	retained     uint64 // heap bytes obtained from the operating system and not released
	commandCount uint64 // commands served so far
	scripts      uint64 // bytes that running scripts use
	used         int64  // bytes that the node accounts for, on and off the heap
}

// policy decides the GC percentage and when to force a collection. The zero value is ready to use.
type policy struct {
	percent            int // 0 until first set
	cycles             uint64
	lastGC             time.Time // when the last collection was observed
	commandCount       uint64    // commands served as of lastGC
	lastForcedDuration time.Duration
	interval           time.Duration // current wait before a forced collection
	spikeCollections   int           // remaining collections that use intervalAfterSpike
	live               uint64        // live bytes after the last collection
	heapAtForcedGC     uint64        // heap size before the forced collection being evaluated; 0 if none
	scriptPeak         uint64        // the most memory that scripts have recently used
	scriptPeakAt       time.Time
	idle               idleDetector
	shrink             shrinkDetector
	minimizeHeap       bool // always use minimalPercent
}

// shouldRelease reports whether the node has just become idle or lost data, and holds more memory than it needs. It
// updates the detectors, so it must be called exactly once for each sample.
func (p *policy) shouldRelease(s *sample) bool {
	cost := costFactor * p.lastForcedDuration
	shrunk := p.shrink.observe(s, max(shrunkAfter, cost))
	return p.idle.observe(s, s.now.Sub(p.lastGC) >= cost) || shrunk
}

// shrinkDetector detects that data has left the node. The heap does not show this until the next collection, and
// expiry, compaction and shard moves need no commands that would cause one.
type shrinkDetector struct {
	peak     int64     // the highest usage since the last release
	nearPeak time.Time // when usage was last close to peak
}

// observe processes a sample, and reports whether usage has now been well below its peak for the given time.
func (d *shrinkDetector) observe(s *sample, wait time.Duration) bool {
	if d.peak = max(d.peak, s.used); d.peak-s.used < max(minShrinkBytes, d.peak/shrinkDivisor) {
		d.nearPeak = s.now
	}
	if s.now.Sub(d.nearPeak) < wait {
		return false
	}
	d.peak, d.nearPeak = s.used, s.now
	return true
}

// idleDetector detects when a node becomes idle after activity.
type idleDetector struct {
	commandCount uint64    // the last observed command count
	since        time.Time // when that count was first observed
	released     bool
	// floor is the memory that was still retained after the last release: live data plus fragmentation. It starts at 0,
	// so the first idle period after startup always releases memory.
	floor uint64
}

// observe processes a sample, and reports whether to release memory now. It returns true at most once per idle period,
// and never while mayCollect is false.
func (d *idleDetector) observe(s *sample, mayCollect bool) bool {
	switch {
	case s.commandCount != d.commandCount || d.since.IsZero():
		d.commandCount, d.since, d.released = s.commandCount, s.now, false
	case d.released:
		d.floor = s.retained
	case mayCollect && s.now.Sub(d.since) >= idleAfter &&
		(d.floor == 0 || s.retained >= max(d.floor, s.live)+minReleaseBytes):
		d.released = true
		return true
	}
	return false
}

// trimSchedule decides when to drop unused pooled buffers. An idle node does so at every sample, so that the pool is
// empty before the node releases memory.
type trimSchedule struct {
	commandCount uint64 // as of the previous sample
	last         time.Time
}

// due processes a sample, and reports whether to call bulk.Trim now.
func (t *trimSchedule) due(s *sample) bool {
	busy := s.commandCount != t.commandCount
	t.commandCount = s.commandCount
	if busy && s.now.Sub(t.last) < busyTrimInterval {
		return false
	}
	t.last = s.now
	return true
}

// percentFor returns the GC percentage for a live heap of the given size, if scripts have recently used scriptPeak
// bytes.
func percentFor(live, scriptPeak uint64) int {
	percent := min(garbagePercent+100*garbageBytes/max(live, 1), maxPercent)
	if small := smallHeap + min(2*scriptPeak, maxScriptHeap); live < small {
		percent = max(percent, min(100*small/max(live, 1)-100, maxSmallHeapPercent))
	}
	return int(percent)
}

// step processes a sample. It returns the GC percentage to set, or 0 for no change, and whether to force a collection
// now.
func (p *policy) step(s *sample) (percent int, collect bool) {
	if s.cycles != p.cycles || p.lastGC.IsZero() {
		p.cycles, p.lastGC, p.commandCount = s.cycles, s.now, s.commandCount
		p.adjustInterval(s.live)
	}
	if s.scripts >= p.scriptPeak || s.now.Sub(p.scriptPeakAt) > scriptPeakLifetime {
		p.scriptPeak, p.scriptPeakAt = s.scripts, s.now
	}
	want := percentFor(s.live, p.scriptPeak)
	if p.minimizeHeap {
		want = minimalPercent
	}
	if max(want-p.percent, p.percent-want) >= percentStep {
		p.percent, percent = want, want
	}
	minWait := max(p.interval, costFactor*p.lastForcedDuration)
	collect = s.commandCount != p.commandCount && s.heap >= minForcedHeap && s.now.Sub(p.lastGC) >= minWait
	if collect {
		p.heapAtForcedGC = s.heap
	}
	return percent, collect
}

// adjustInterval sets the wait before the next forced collection, based on the live heap size after the last
// collection.
func (p *policy) adjustInterval(live uint64) {
	switch {
	case p.live > 0 && live >= 2*p.live+minReleaseBytes:
		p.interval, p.spikeCollections = intervalAfterSpike, collectionsAfterSpike-1
	case p.spikeCollections > 0:
		p.spikeCollections--
	case p.heapAtForcedGC != 0 && live > p.heapAtForcedGC-p.heapAtForcedGC/minYieldDivisor:
		p.interval = min(max(2*p.interval, minForcedInterval), maxForcedInterval)
	default:
		p.interval = minForcedInterval
	}
	p.heapAtForcedGC, p.live = 0, live
}
