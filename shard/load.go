package shard

import (
	"math"

	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// busySamples is the approximate number of samples over which Handle.Busy averages.
const busySamples = 100

// SampleBusy records whether the shard is running at this instant, which costs commands nothing. It must be called once
// per tick by one goroutine, at times that do not depend on the shard's work.
func (h *Handle) SampleBusy() {
	sample, mean := 0.0, h.Busy()
	if h.mailbox.Locked() {
		sample = 1
	} else if h.IsSlow() {
		h.slowSamples.Add(-1)
	}
	h.busy.Store(math.Float64bits(mean + (sample-mean)/busySamples))
}

// IsSlow reports whether the shard has had work that was too slow for an event loop, and has not been idle for about a
// second since. It needs no lock.
func (h *Handle) IsSlow() bool { return h.slowSamples.Load() > 0 }

func (h *Handle) markSlow() {
	const idleSamples = 10
	h.slowSamples.Store(idleSamples)
}

// Busy estimates the fraction of a core that the shard uses, as the share of the time for which its lock is held. It is
// a moving average over about 100 ticks, with a standard deviation of up to 0.04. It needs no lock.
func (h *Handle) Busy() float64 { return math.Float64frombits(h.busy.Load()) }

// Hot reports whether the shard uses more than half a core, which is half of what it can use.
func (h *Handle) Hot() bool { return h.Busy() > 0.5 }

// Limits on measuring split points, which holds a shard for up to about a millisecond.
const (
	minMeasureMillis = 2000    // between measurements of a shard that is hot or has changed in size
	maxMeasureMillis = 60_000  // between measurements of any other shard
	minMeasureBytes  = 1 << 20 // a smaller shard is measured only if it is hot
)

// SplitPoints tells where to split a shard in order to halve its size or its load.
type SplitPoints struct {
	ByBytes, ByCommands keyspace.SplitPoint

	epoch    uint64
	at, used int64 // the Unix time in milliseconds, and the shard's size in bytes
}

// SplitPoints returns the latest measurement, or the zero value if it is not from the given epoch. It needs no lock.
func (h *Handle) SplitPoints(epoch uint64) SplitPoints {
	if p := h.splitPoints.Load(); p != nil && p.epoch == epoch {
		return *p
	}
	return SplitPoints{}
}

// RefreshSplitPoints starts a measurement if the last one is out of date, and reports whether it did. It does not wait
// for a busy shard. now is in Unix milliseconds.
func (h *Handle) RefreshSplitPoints(now int64) bool {
	if !h.splitPointsDue(now) || h.measuring.Swap(true) {
		return false
	}
	h.runOrSend(func(e *engine.Engine) {
		defer h.measuring.Store(false)
		p := SplitPoints{at: now}
		// Until the keys of its child are freed, a parent looks larger than it is, and must not be split again.
		if !e.Closed() && !e.KS.HasDropped() {
			p.ByBytes, p.ByCommands = e.KS.SplitPointByBytes(rng.New(e.Commands).Uint64), e.SplitPointByCommands()
			p.epoch, p.used = e.Epoch(), e.Stats.Used.Load()
		}
		h.splitPoints.Store(&p)
	})
	return true
}

func (h *Handle) splitPointsDue(now int64) bool {
	last, used := h.splitPoints.Load(), h.Stats().Used.Load()
	if worthwhile := used >= minMeasureBytes || h.Hot(); !worthwhile || last == nil {
		return worthwhile
	}
	age := max(now-last.at, last.at-now) // The clock may have been set back.
	resized := max(used-last.used, last.used-used) > used/16
	return age >= maxMeasureMillis || age >= minMeasureMillis && (resized || h.Hot())
}
