package history

import (
	"cmp"
	"slices"
	"time"
)

// tolerance returns how far a time in a reply may differ from the clients' clock. Expiries have whole milliseconds.
func (c *checker) tolerance() time.Duration { return c.options.ClockSkew + time.Millisecond }

// checkExpiry checks the keys that expire, and the times in all replies.
func (c *checker) checkExpiry() {
	keys := c.byKey(func(s *step) bool { return s.kind == stepSetExpiring || s.kind == stepGetExpiring && s.observed })
	for _, accesses := range keys {
		c.checkExpiringKey(accesses)
	}
	if c.options.WrongClocks {
		return
	}
	for _, t := range c.txns {
		c.checkGroupsAreWhole(t, stepGetExpiring)
		c.checkExistingCount(t)
		c.checkSingleTime(t, impliedTimes(t.steps))
		// The only pipeline of Expiry reads the expiry of a key that it has just set, and that nothing else writes.
		if t.Workload == Expiry && t.follows != nil {
			if write := c.txns[t.follows.ID]; write.outcome == Done {
				c.checkSingleTime(write, impliedTimes(slices.Concat(write.steps, t.steps)))
			}
		}
	}
}

// checkExistingCount requires that an EXISTS of a whole group finds all of its keys or none.
func (c *checker) checkExistingCount(t *txn) {
	if len(t.steps) != groupSize || t.steps[0].kind != stepExisting || !t.steps[0].observed {
		return
	}
	if found := t.steps[0].version; found != 0 && found != groupSize {
		c.report(Torn, []*txn{t}, "#%d found %d of %d keys that have the same expiry", t.ID, found, groupSize)
	}
}

// checkSingleTime requires that the times at which an operation must have run are equal, and lie within the operation.
func (c *checker) checkSingleTime(t *txn, times []int64) {
	if len(times) == 0 {
		return
	}
	switch first, last := slices.Min(times), slices.Max(times); {
	case first != last:
		c.report(SeveralTimes, []*txn{t}, "the reply to #%d implies both the time %d and %d", t.ID, first, last)
	case time.UnixMilli(first).Before(t.Start.Add(-c.tolerance())):
		c.report(WrongTime, []*txn{t}, "#%d ran %v before it was sent", t.ID, t.Start.Sub(time.UnixMilli(first)))
	case time.UnixMilli(first).After(t.End.Add(c.tolerance())):
		c.report(WrongTime, []*txn{t}, "#%d ran %v after its reply", t.ID, time.UnixMilli(first).Sub(t.End))
	}
}

// impliedTimes returns the times, in Unix milliseconds, at which an operation with the given steps must have run. Each
// is the result of TIME, or the difference between a key's expiry and its time to live.
func impliedTimes(steps []step) (times []int64) {
	for _, s := range steps {
		switch {
		case !s.observed:
		case s.kind == stepTime:
			times = append(times, int64(s.version)/1000)
		case s.kind == stepDeadline && s.version > 0:
			for _, other := range steps {
				if other.key == s.key && other.kind == stepSetExpiring {
					times = append(times, int64(s.version)-other.ttl.Milliseconds())
				} else if other.key == s.key && other.kind == stepTTL {
					times = append(times, int64(s.version-other.version))
				}
			}
		}
	}
	return times
}

// checkExpiringKey requires that a key holds each value for as long as its time to live, and no longer.
func (c *checker) checkExpiringKey(accesses []access) {
	var writes, misses []access
	byValue := map[string]access{}
	for _, a := range accesses {
		switch {
		case a.kind == stepSetExpiring:
			writes, byValue[a.value] = append(writes, a), a
		case a.value == "":
			misses = append(misses, a)
		}
	}
	for _, read := range accesses {
		write := byValue[read.value]
		switch {
		case read.kind == stepSetExpiring:
		case read.value != "" && !c.checkSource(read.txn, read.key, read.value, write), c.options.WrongClocks:
		case read.value == "":
			c.checkMiss(read, writes)
		default:
			c.checkHit(read, write, misses)
		}
	}
}

// checkMiss requires that a read which found no value either may precede all writes, or may follow a write whose value
// had expired.
func (c *checker) checkMiss(read access, writes []access) {
	var latest *txn // Of the writes that certainly precede the read, this one was called last.
	for _, w := range writes {
		if w.txn.returned() < read.txn.Call {
			latest = w.txn
		}
	}
	explains := func(w access) bool {
		mayBeLast := w.txn.outcome != NotExecuted && w.txn.Call < read.txn.Return && w.txn.settled() > latest.Call
		return mayBeLast && !read.txn.End.Before(w.txn.Start.Add(w.ttl-c.tolerance()))
	}
	if latest != nil && !slices.ContainsFunc(writes, explains) {
		c.report(EarlyExpiry, []*txn{latest, read.txn}, "#%d did not find %s, which cannot have expired yet",
			read.txn.ID, read.key)
	}
}

// checkHit requires that a value that was read had not expired, and had not been seen to expire.
func (c *checker) checkHit(read, write access, misses []access) {
	if write.txn.outcome != Done {
		return
	}
	// The final reads make their keys persistent; see writeProbes.
	if late := read.txn.Start.Sub(write.txn.End.Add(write.ttl)); late > c.tolerance() && !read.txn.final {
		c.report(LateExpiry, []*txn{write.txn, read.txn}, "#%d found %s in %s at least %v after it had expired",
			read.txn.ID, read.value, read.key, late)
	}
	if isExpiringHash(read.key) && c.options.ClockSkew > 0 {
		return // A read may hide a field without removing it, so a new primary with a slower clock still has it.
	}
	for _, miss := range misses {
		if write.txn.Return < miss.txn.Call && miss.txn.Return < read.txn.Call {
			c.report(Revived, []*txn{write.txn, miss.txn, read.txn}, "#%d found %s in %s after #%d had seen it expire",
				read.txn.ID, read.value, read.key, miss.txn.ID)
			return
		}
	}
}

// checkTimeOrder requires that TIME does not decrease in the order in which operations have used one key. known is as
// in addDependencies.
func (c *checker) checkTimeOrder(known []versioned) {
	if c.options.WrongClocks {
		return
	}
	timed := slices.DeleteFunc(slices.Clone(known), func(k versioned) bool { return k.txn.micros() == 0 })
	slices.SortFunc(timed, func(a, b versioned) int { return cmp.Compare(a.position(), b.position()) })
	for i, later := range timed {
		for _, earlier := range timed[:i] {
			step := time.Duration(earlier.txn.micros()-later.txn.micros()) * time.Microsecond
			if earlier.position() < later.position() && step > c.allowedStepBack(earlier) {
				c.report(TimeRanBackward, []*txn{earlier.txn, later.txn},
					"#%d used %s after #%d, but its TIME is %v earlier", later.txn.ID, later.key, earlier.txn.ID, step)
				return
			}
		}
	}
}

// allowedStepBack returns by how much the TIME of the operations that follow a step on its key may be earlier than its
// own. If clocks differ, the order holds only to the millisecond, and a new primary does not know the times of reads.
func (c *checker) allowedStepBack(earlier versioned) time.Duration {
	switch {
	case c.options.ClockSkew == 0:
		return 0
	case earlier.writes():
		return time.Millisecond
	}
	return c.tolerance()
}

// position orders the steps on a key. The reads of one version have the same position.
func (v versioned) position() int {
	if v.writes() {
		return 2 * v.version
	}
	return 2*v.version + 1
}

// micros returns the result of the operation's TIME in Unix microseconds, or 0 if it has none.
func (t *txn) micros() int {
	for _, s := range t.steps {
		if s.kind == stepTime && s.observed {
			return s.version
		}
	}
	return 0
}
