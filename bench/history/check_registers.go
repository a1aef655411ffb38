package history

import "math"

// A lifetime bounds the time during which a register held one value. The value had been written by the time that first
// returned, and it had not been overwritten when last was called.
type lifetime struct {
	value       string
	first, last *txn // first is nil for the initial value
}

func (l *lifetime) from() int64 {
	if l.first == nil {
		return math.MinInt64
	}
	return l.first.settled()
}

// checkRegisters checks the strings that are overwritten. Their values do not reveal the order of the writes, so each
// key is checked for linearizability by itself, and the keys of a group must have equal values.
func (c *checker) checkRegisters() {
	registers := c.byKey(func(s *step) bool { return s.kind == stepSet || s.kind == stepGet && s.observed })
	for _, accesses := range registers {
		c.checkLifetimes(accesses[0].key, c.lifetimes(accesses))
	}
	for _, t := range c.txns {
		c.checkGroupsAreWhole(t, stepGet)
	}
}

// checkGroupsAreWhole requires that an operation's reads of the given kind find one value in all keys of a group.
func (c *checker) checkGroupsAreWhole(t *txn, kind stepKind) {
	seen := map[string]step{} // for each group, the first key that the operation read
	for _, s := range t.steps {
		if s.kind != kind || !s.observed {
			continue
		}
		if first, ok := seen[registerGroup(s.key)]; !ok {
			seen[registerGroup(s.key)] = s
		} else if first.value != s.value {
			c.report(Torn, []*txn{t}, "#%d found %q in %s but %q in %s, although they are always written together",
				t.ID, first.value, first.key, s.value, s.key)
			return
		}
	}
}

// lifetimes returns the lifetime of each value that a register is known to have held.
func (c *checker) lifetimes(accesses []access) []*lifetime {
	var all []*lifetime
	writes, byValue := map[string]access{}, map[string]*lifetime{}
	for _, a := range accesses {
		if a.kind == stepSet {
			writes[a.value] = a
		}
	}
	for _, a := range accesses {
		write := writes[a.value]
		if a.txn.outcome != Done || a.kind == stepGet && a.value != "" && !c.checkSource(a.txn, a.key, a.value, write) {
			continue
		}
		if write.txn != nil && a.txn.Return < write.txn.Call {
			c.report(Garbage, []*txn{a.txn, write.txn}, "#%d found %s in %s before #%d wrote it",
				a.txn.ID, a.value, a.key, write.txn.ID)
			continue
		}
		l := byValue[a.value]
		if l == nil {
			l = &lifetime{value: a.value, first: write.txn, last: a.txn}
			byValue[a.value], all = l, append(all, l)
		}
		if a.txn.Return < l.from() {
			l.first = a.txn
		}
		l.last = a.txn
		if write.txn != nil && write.txn.Call > a.txn.Call {
			l.last = write.txn
		}
	}
	return all
}

// checkLifetimes looks for two values of which each must have preceded the other. With unique values, a register is
// linearizable if there is no such pair (Gibbons and Korach, "Testing Shared Memories", 1997).
func (c *checker) checkLifetimes(key string, all []*lifetime) {
	for i, a := range all {
		for _, b := range all[i+1:] {
			if a.from() < b.last.Call && b.from() < a.last.Call {
				c.report(StaleRead, []*txn{a.first, b.first, b.last, a.last},
					"%s held %q both before and after it held %q, or the reverse", key, a.value, b.value)
				return
			}
		}
	}
}
