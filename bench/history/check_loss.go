package history

import (
	"slices"
	"time"
)

// A Rollback allows the cluster to return to its state at a single point between From and To, as it does after a power
// failure with appendfsync everysec. From must be later than the creation of the initial data. To is a time at which
// all nodes were down.
type Rollback struct{ From, To time.Time }

// applyLoss removes what a declared loss of data leaves unknown about an operation.
func (c *checker) applyLoss(t *txn, lostDependency bool) {
	t.steps = slices.DeleteFunc(slices.Clone(t.steps), func(s step) bool {
		lost := s.kind != stepPublish && s.kind != stepTime && c.options.Lost(s.key)
		c.damaged[t.Workload] = c.damaged[t.Workload] || lost
		return lost
	})
	if t.outcome == Done || t.outcome == NotExecuted && !c.options.LostDurableShards {
		return
	}
	t.forgetReply()
	if lostDependency {
		// The command that was meant to fail may have succeeded, so the writes after it are optional.
		for i := range t.steps {
			t.steps[i].optional = t.steps[i].skipped
			t.steps[i].skipped = false
		}
	}
}

// applyRollbacks forgets the replies to the operations that a rollback may have undone. An operation whose appends are
// in the final state was not undone, so its reply must still be right.
func (c *checker) applyRollbacks() {
	firstUndone := make([]*txn, len(c.options.Rollbacks)) // for each rollback, the undone append that returned first
	for _, t := range c.txns {
		i := slices.IndexFunc(c.options.Rollbacks, func(r Rollback) bool { return !t.Start.After(r.To) })
		if i < 0 || t.final || t.End.Before(c.options.Rollbacks[i].From) {
			continue
		}
		present, missing := c.partitionAppends(t)
		undone := firstUndone[i]
		switch {
		case len(present) > 0 && undone != nil && undone.Return < t.Call:
			c.report(NotAPrefix, []*txn{undone, t}, "#%d was undone, but the later #%d was kept", undone.ID, t.ID)
		case len(present) == 0 && t.outcome == Done:
			t.forgetReply()
			if len(missing) > 0 && c.final[t.Workload] != nil && (undone == nil || t.Return < undone.Return) {
				firstUndone[i] = t
			}
		}
	}
}

// partitionAppends divides the elements that the operation must append if it commits, by whether they are in the
// final state.
func (c *checker) partitionAppends(t *txn) (present, missing []element) {
	for _, s := range t.steps {
		switch e := (element{s.key, s.value}); {
		case !s.appends() || s.skipped || s.optional:
		case c.kept[e]:
			present = append(present, e)
		default:
			missing = append(missing, e)
		}
	}
	return present, missing
}
