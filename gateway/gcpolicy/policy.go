package gcpolicy

import "time"

const (
	// spareBytes is how much garbage may lie on the heap however small it is.
	garbageBytes = 8 << 20
	// sparePercent is how much more there may be, in percent of what lives. Less
	// saves little memory and costs processor time in proportion to 1/sparePercent.
	garbagePercent = 25
	// mostPercent bounds what spareBytes allow: Go's own default.
	maxPercent = 100
	// smallHeap is what the heap may grow to before it is collected at all, up to
	// smallPercent: scripts make garbage fast, and collecting a heap of a few
	// megabytes for every few megabytes of it costs a tenth of their time.
	smallHeap           = 24 << 20
	maxSmallHeapPercent = 400
	// percentStep: smaller changes are not worth stopping the world for.
	percentStep = 5
	// quietFor is the least time from one collection to one that is started only
	// because no other came. It is doubled, up to quietMost, each time that such a
	// collection finds less than one part in worthPart of the heap to be garbage.
	minForcedInterval = 10 * time.Second
	maxForcedInterval = 30 * time.Second
	minYieldDivisor   = 16
	// quietAfterJump stands for quietFor once what lives has doubled, for the next afterJump collections: that may have been
	// of one large command, whose memory should be returned soon.
	intervalAfterSpike    = time.Second
	collectionsAfterSpike = 2
	// priceFactor: such a collection comes no sooner than this many times as long
	// after the last one as it took, so it uses at most a twentieth of the time.
	costFactor = 20
	// quietLeast: a heap of fewer bytes holds too little garbage to look for.
	minForcedHeap = 16 << 20
	// restAfter is how long clients must be silent for the node to be at rest, and
	// restLeast how many bytes it must hold more than it needs to give them back then.
	idleAfter       = time.Second
	minReleaseBytes = 4 << 20
	// smallest is the percentage of a process whose heap is to be small.
	minimalPercent = 50
)

// sample is what a decision is made from.
type sample struct {
	now      time.Time
	cycles   uint64 // collections so far
	live     uint64 // bytes that the last of them left
	heap     uint64 // bytes on the heap now, garbage included
	retained uint64 // bytes that the heap has from the operating system
	activity uint64 // commands so far
}

// policy decides. Its zero value has Go's default percentage.
type policy struct {
	percent          int // 0: not set yet
	cycles           uint64
	lastGC           time.Time // of the last collection, as far as seen
	activity         uint64    // at that time
	cost             time.Duration
	interval         time.Duration // how long to wait
	spikeCollections int           // for how many more collections that stays as short
	live             uint64        // what the last collection left
	heapAtForcedGC   uint64        // bytes on the heap when a collection was started, 0: none is being judged
	idle             idleDetector
	small            bool // the percentage stays at smallest
}

// rests tells that the node has just come to rest and holds more than it needs.
func (p *policy) shouldRelease(s *sample) bool {
	return p.idle.observe(s, s.now.Sub(p.lastGC) >= costFactor*p.cost)
}

// rest tells when a node comes to rest after it was busy.
type idleDetector struct {
	activity uint64    // as last seen
	since    time.Time // when it was first seen like that
	released bool
	// floor is the bytes held after the last rest began: what is in use, and fragments.
	// The first rest, after the start, always begins.
	floor uint64
}

func (r *idleDetector) observe(s *sample, due bool) bool {
	switch {
	case s.activity != r.activity || r.since.IsZero():
		r.activity, r.since, r.released = s.activity, s.now, false
	case r.released:
		r.floor = s.retained
	case due && s.now.Sub(r.since) >= idleAfter && (r.floor == 0 || s.retained >= max(r.floor, s.live)+minReleaseBytes):
		r.released = true
		return true
	}
	return false
}

// percentFor returns the percentage of a live heap that may be garbage.
func percentFor(live uint64) int {
	percent := min(garbagePercent+100*garbageBytes/max(live, 1), maxPercent)
	if live < smallHeap {
		percent = max(percent, min(100*smallHeap/max(live, 1)-100, maxSmallHeapPercent))
	}
	return int(percent)
}

// step takes a sample; percent is what to set, 0 for no change, and collect
// tells to collect now.
func (p *policy) step(s *sample) (percent int, collect bool) {
	if s.cycles != p.cycles || p.lastGC.IsZero() {
		p.cycles, p.lastGC, p.activity = s.cycles, s.now, s.activity
		p.adjustInterval(s.live)
	}
	want := percentFor(s.live)
	if p.small {
		want = minimalPercent
	}
	if max(want-p.percent, p.percent-want) >= percentStep {
		p.percent, percent = want, want
	}
	due := max(p.interval, costFactor*p.cost)
	collect = s.activity != p.activity && s.heap >= minForcedHeap && s.now.Sub(p.lastGC) >= due
	if collect {
		p.heapAtForcedGC = s.heap
	}
	return percent, collect
}

// judge decides how long to wait next, by what the last collection left.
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
