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
	}
	h.busy.Store(math.Float64bits(mean + (sample-mean)/busySamples))
}

// Busy estimates the fraction of a core that the shard uses, as the share of the time for which its lock is held. It is
// a moving average over about 100 ticks, with a standard deviation of up to 0.04. It needs no lock.
func (h *Handle) Busy() float64 { return math.Float64frombits(h.busy.Load()) }

// SplitPoints tells where to split a shard in order to halve its size or its load.
type SplitPoints struct {
	Epoch               uint64 // the epoch under which the shard serves
	ByBytes, ByCommands keyspace.SplitPoint
}

// SplitPoints estimates where to split the shard, unless it is closed. It blocks, and holds the shard for up to about a
// millisecond.
func (h *Handle) SplitPoints() (p SplitPoints, open bool) {
	h.call(func(e *engine.Engine) {
		if open = !e.Closed(); open {
			p = SplitPoints{e.Epoch(), e.KS.SplitPointByBytes(rng.New(e.Commands).Uint64), e.SplitPointByCommands()}
		}
	})
	return p, open
}
