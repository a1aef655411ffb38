package stream

import "github.com/troupedb/troupe/shard/engine"

// entryCost is the cost of reading one entry, in the elements of engine.Ctx.ExceedsBudget.
const entryCost = 4

// atMost returns the smaller of n and count. A count of 0 means no limit.
func atMost(n int, count int64) int {
	if count > 0 && count < int64(n) {
		return int(count)
	}
	return n
}

// estimate returns about how many entries a command visits in the range [from, to], if it stops after count of them.
func (s *nodes) estimate(from, to ID, count int64) int {
	const few = 1024 // A better estimate is not worth a search.
	if n := atMost(s.n, count); n <= few {
		return n
	}
	return atMost(max(s.find(to)-s.find(from)+1, 0)*s.n/len(s.list), count)
}

// exceedsBudget is engine.Ctx.ExceedsBudget for trimming s, which may be nil.
func (t *trim) exceedsBudget(c *engine.Ctx, s *Stream) bool {
	switch {
	case s == nil || t.strategy == trimNone:
		return false
	case t.strategy == trimMinID:
		return c.ExceedsChangeBudget(s.entries.estimate(ID{}, t.minID, t.limit))
	}
	return c.ExceedsChangeBudget(atMost(max(s.entries.n-int(t.maxLen), 0), t.limit))
}

// exceedsBudget is engine.Ctx.ExceedsBudget for the read. isNew is set if the read asks for new entries.
func (r *groupRead) exceedsBudget(c *engine.Ctx, isNew bool) bool {
	n := 0
	if isNew {
		n = r.s.entries.estimate(r.g.lastDelivered, maxID, r.limit)
	}
	if !isNew || r.claims {
		n += atMost(r.g.pending.n, r.limit)
	}
	return c.ExceedsChangeBudget(n)
}
