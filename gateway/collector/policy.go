package collector

import "time"

const (
	// spareBytes is how much garbage may lie on the heap however small it is.
	spareBytes = 8 << 20
	// sparePercent is how much more there may be, in percent of what lives. Less
	// saves little memory and costs processor time in proportion to 1/sparePercent.
	sparePercent = 25
	// mostPercent bounds what spareBytes allow: Go's own default.
	mostPercent = 100
	// smallHeap is what the heap may grow to before it is collected at all, up to
	// smallPercent: scripts make garbage fast, and collecting a heap of a few
	// megabytes for every few megabytes of it costs a tenth of their time.
	smallHeap    = 24 << 20
	smallPercent = 400
	// percentStep: smaller changes are not worth stopping the world for.
	percentStep = 5
	// quietFor is the least time from one collection to one that is started only
	// because no other came. It is doubled, up to quietMost, each time that such a
	// collection finds less than one part in worthPart of the heap to be garbage.
	quietFor  = 10 * time.Second
	quietMost = 30 * time.Second
	worthPart = 16
	// quietAfterJump stands for quietFor once what lives has doubled, for the next afterJump collections: that may have been
	// of one large command, whose memory should be returned soon.
	quietAfterJump = time.Second
	afterJump      = 2
	// priceFactor: such a collection comes no sooner than this many times as long
	// after the last one as it took, so it uses at most a twentieth of the time.
	priceFactor = 20
	// quietLeast: a heap of fewer bytes holds too little garbage to look for.
	quietLeast = 16 << 20
	// restAfter is how long clients must be silent for the node to be at rest, and
	// restLeast how many bytes it must hold more than it needs to give them back then.
	restAfter = time.Second
	restLeast = 4 << 20
	// smallest is the percentage of a process whose heap is to be small.
	smallest = 50
)

// sample is what a decision is made from.
type sample struct {
	now      time.Time
	cycles   uint64 // collections so far
	live     uint64 // bytes that the last of them left
	heap     uint64 // bytes on the heap now, garbage included
	held     uint64 // bytes that the heap has from the operating system
	activity uint64 // commands so far
}

// policy decides. Its zero value has Go's default percentage.
type policy struct {
	percent  int // 0: not set yet
	cycles   uint64
	at       time.Time // of the last collection, as far as seen
	activity uint64    // at that time
	price    time.Duration
	quiet    time.Duration // how long to wait
	hurried  int           // for how many more collections that stays as short
	live     uint64        // what the last collection left
	started  uint64        // bytes on the heap when a collection was started, 0: none is being judged
	rest     rest
	small    bool // the percentage stays at smallest
}

// rests tells that the node has just come to rest and holds more than it needs.
func (p *policy) rests(s *sample) bool {
	return p.rest.begins(s, s.now.Sub(p.at) >= priceFactor*p.price)
}

// rest tells when a node comes to rest after it was busy.
type rest struct {
	activity uint64    // as last seen
	since    time.Time // when it was first seen like that
	begun    bool
	// floor is the bytes held after the last rest began: what is in use, and fragments.
	// The first rest, after the start, always begins.
	floor uint64
}

func (r *rest) begins(s *sample, due bool) bool {
	switch {
	case s.activity != r.activity || r.since.IsZero():
		r.activity, r.since, r.begun = s.activity, s.now, false
	case r.begun:
		r.floor = s.held
	case due && s.now.Sub(r.since) >= restAfter && (r.floor == 0 || s.held >= max(r.floor, s.live)+restLeast):
		r.begun = true
		return true
	}
	return false
}

// percentFor returns the percentage of a live heap that may be garbage.
func percentFor(live uint64) int {
	percent := min(sparePercent+100*spareBytes/max(live, 1), mostPercent)
	if live < smallHeap {
		percent = max(percent, min(100*smallHeap/max(live, 1)-100, smallPercent))
	}
	return int(percent)
}

// step takes a sample; percent is what to set, 0 for no change, and collect
// tells to collect now.
func (p *policy) step(s *sample) (percent int, collect bool) {
	if s.cycles != p.cycles || p.at.IsZero() {
		p.cycles, p.at, p.activity = s.cycles, s.now, s.activity
		p.judge(s.live)
	}
	want := percentFor(s.live)
	if p.small {
		want = smallest
	}
	if max(want-p.percent, p.percent-want) >= percentStep {
		p.percent, percent = want, want
	}
	due := max(p.quiet, priceFactor*p.price)
	collect = s.activity != p.activity && s.heap >= quietLeast && s.now.Sub(p.at) >= due
	if collect {
		p.started = s.heap
	}
	return percent, collect
}

// judge decides how long to wait next, by what the last collection left.
func (p *policy) judge(live uint64) {
	switch {
	case p.live > 0 && live >= 2*p.live+restLeast:
		p.quiet, p.hurried = quietAfterJump, afterJump-1
	case p.hurried > 0:
		p.hurried--
	case p.started != 0 && live > p.started-p.started/worthPart:
		p.quiet = min(max(2*p.quiet, quietFor), quietMost)
	default:
		p.quiet = quietFor
	}
	p.started, p.live = 0, live
}
