package history

import (
	"cmp"
	"slices"
	"sort"
)

// checkCounters checks the counters and adds their dependencies to the graph. A counter's value is its version.
func (c *checker) checkCounters() {
	for _, accesses := range c.byKey(func(s *step) bool { return s.kind == stepIncrement || s.kind == stepCount }) {
		var writers, known []versioned
		var uncertain, skipped []access
		for _, a := range accesses {
			switch {
			case a.skipped:
				skipped = append(skipped, a)
			case a.observed:
				known = append(known, versioned{a, a.version})
				if a.kind == stepIncrement {
					writers = append(writers, versioned{a, a.version})
				}
			case a.kind == stepIncrement && a.txn.outcome == Unknown:
				uncertain = append(uncertain, a)
			}
		}
		if slices.ContainsFunc(accesses, func(a access) bool { return a.optional }) {
			continue // The amount of such an increment is not 1.
		}
		slices.SortStableFunc(writers, func(a, b versioned) int { return cmp.Compare(a.version, b.version) })
		if len(skipped) > 0 {
			c.checkNeverIncremented(skipped, known)
		} else if c.checkIncrementsSurvive(writers, known) && c.checkIncrementsExplained(writers, known, uncertain) {
			c.checkLateIncrements(writers, known, uncertain)
			c.addDependencies(writers, known)
		}
	}
}

// checkNeverIncremented checks a counter whose increments all follow a failing command.
func (c *checker) checkNeverIncremented(skipped []access, reads []versioned) {
	i := slices.IndexFunc(reads, func(r versioned) bool { return r.version != 0 })
	if i < 0 {
		return
	}
	// The scripts that did not return their own error are the most likely cause.
	involved := []*txn{reads[i].txn}
	for _, a := range skipped {
		if a.txn.outcome != Done && len(involved) <= maxPerKind {
			involved = append(involved, a.txn)
		}
	}
	c.report(SkippedWrite, involved, "#%d found %d in %s, but every script must have failed before it wrote that key",
		reads[i].txn.ID, reads[i].version, reads[i].key)
}

// checkIncrementsSurvive requires that increments return distinct values, none of which exceeds the final value.
func (c *checker) checkIncrementsSurvive(writers, known []versioned) bool {
	for i, w := range writers {
		if i > 0 && writers[i-1].version == w.version {
			c.report(LostWrite, []*txn{writers[i-1].txn, w.txn}, "#%d and #%d both incremented %s to %d",
				writers[i-1].txn.ID, w.txn.ID, w.key, w.version)
			return false
		}
	}
	if len(writers) == 0 {
		return true
	}
	highest, last := writers[len(writers)-1], known[len(known)-1]
	if last.txn.final && last.version < highest.version {
		c.report(LostWrite, []*txn{highest.txn, last.txn}, "#%d incremented %s to %d, but its final value is %d",
			highest.txn.ID, highest.key, highest.version, last.version)
		return false
	}
	return true
}

// checkIncrementsExplained requires an increment with an unknown outcome for each value that a counter has passed and
// that no increment returned. That increment must have been sent before the counter was seen to have passed the value.
func (c *checker) checkIncrementsExplained(writers, known []versioned, uncertain []access) bool {
	for _, k := range known {
		acknowledged := countUpTo(writers, k.version)
		possible := sort.Search(len(uncertain), func(i int) bool { return uncertain[i].txn.Call > k.txn.Return })
		if k.version > acknowledged+possible {
			c.report(Duplicate, []*txn{k.txn}, "#%d found %s at %d after %d acknowledged increments and %d with an "+
				"unknown outcome, so an increment ran twice or was wrongly reported as not executed",
				k.txn.ID, k.key, k.version, acknowledged, possible)
			return false
		}
	}
	return true
}

// checkLateIncrements requires that a counter's growth after each operation is explained without the increments that
// had received UNKNOWN before that operation was called.
func (c *checker) checkLateIncrements(writers, known []versioned, uncertain []access) {
	slices.SortFunc(uncertain, func(a, b access) int { return cmp.Compare(a.txn.settled(), b.txn.settled()) })
	for _, k := range known {
		last := known[len(known)-1]
		acknowledged := countUpTo(writers, last.version) - countUpTo(writers, k.version)
		settled := sort.Search(len(uncertain), func(i int) bool { return uncertain[i].txn.settled() > k.txn.Call })
		if settled > 0 && last.version-k.version > acknowledged+len(uncertain)-settled {
			c.report(LateWrite, []*txn{uncertain[settled-1].txn, k.txn, last.txn},
				"%s grew from %d to %d, so an increment took effect after UNKNOWN", k.key, k.version, last.version)
			return
		}
	}
}
