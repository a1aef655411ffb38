package timeseries

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

// ~tsloadrule is like ~tsaddrule for a rule that an import has found at its source. It checks its arguments, and
// computes the open bucket from the samples.
var stepLoadRuleSpec = step(892, "~tsloadrule", 7, command.Write)

func stepLoadRule(c *engine.Ctx) {
	s, ok := find(c)
	if !ok {
		return
	}
	r, err := parseRule(c.Args)
	if err != "" {
		c.Out.Error(err)
		return
	}
	if last, ok := s.Last(); ok {
		if exceedsBudget(c, s.Work(r.Start(last.Time), last.Time, maxEstimate)) {
			return
		}
		r.ruleBucket = compactor{s, c.Out, buffersOf(c)}.recompute(&r, last.Time)
	}
	s.unlink(Destination, r.destination)
	s.addRule(r)
	changedQuietly(c)
	c.Out.OK()
}
