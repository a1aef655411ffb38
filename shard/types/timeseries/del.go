package timeseries

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// ~tsdel has the arguments and the reply of TS.DEL.
var stepDelSpec = step(858, "~tsdel", 4, command.Write)

const errBeyondRetention reply.Error = "ERR TSDB: When a series has compactions, deleting samples or compaction " +
	"buckets beyond the series retention period is not possible"

func stepDel(c *engine.Ctx) {
	from, to, err := parseBounds(c.Args[2], c.Args[3])
	if err != "" {
		c.Out.Error(err)
		return
	}
	s, ok := find(c)
	switch {
	case !ok:
	case slices.ContainsFunc(s.rules, func(r *rule) bool { return r.Start(from) < s.retainedFrom() }):
		c.Out.Error(errBeyondRetention)
	case !exceedsBudget(c, s.Work(from, to, maxEstimate)):
		deleteSamples(c, s, from, to)
	}
}

func deleteSamples(c *engine.Ctx, s *Series, from, to int64) {
	rules := compactor{s, c.Out, buffersOf(c)}
	defer rules.buffers.trim()
	last, hadSamples := s.Last()
	edges := []int64{from, to}
	if to >= last.Time {
		newLast, _ := s.firstIn(0, from-1, true, rules.buffers)
		edges = []int64{newLast.Time}
	}
	if !s.mayRecompute(c, edges...) {
		return
	}
	deleted := s.deleteRange(from, to, rules.buffers)
	c.Changed(engine.NotifyModule, "ts.del")
	c.Out.Int(deleted)
	if !hadSamples {
		return
	}
	for _, r := range s.rules {
		rules.deleted(r, from, to, last.Time)
	}
}

// samplesPerElement is the number of samples that can be decoded in the time that it takes to read one element of a
// collection. maxEstimate is a number of samples that exceeds every budget.
const samplesPerElement, maxEstimate = 4, 1 << 21

// exceedsBudget is engine.Ctx.ExceedsBudget for a result of Series.Work.
func exceedsBudget(c *engine.Ctx, work int) bool { return c.ExceedsBudget(work / samplesPerElement) }
