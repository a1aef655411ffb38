package timeseries

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

// ~tsdel has the arguments and the reply of TS.DEL.
var stepDelSpec = step(858, "~tsdel", 4, command.Write)

func stepDel(c *engine.Ctx) {
	from, to, err := parseBounds(c.Args[2], c.Args[3])
	if err != "" {
		c.Out.Error(err)
		return
	}
	s, ok := find(c)
	if !ok || exceedsBudget(c, s.Work(from, to, maxEstimate)) {
		return
	}
	c.Out.Int(s.deleteRange(from, to, buffersOf(c)))
	c.Changed(engine.NotifyModule, "ts.del")
}

// samplesPerElement is the number of samples that can be decoded in the time that it takes to read one element of a
// collection. maxEstimate is a number of samples that exceeds every budget.
const samplesPerElement, maxEstimate = 4, 1 << 21

// exceedsBudget is engine.Ctx.ExceedsBudget for a result of Series.Work.
func exceedsBudget(c *engine.Ctx, work int) bool { return c.ExceedsBudget(work / samplesPerElement) }
