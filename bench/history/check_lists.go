package history

import "slices"

// A list is what the history shows about an append-only key.
type list struct {
	longest  access         // the read that returned the most elements; its txn is nil if there is no read
	versions map[string]int // the position of each element of that read, counted from 1
	writers  []versioned    // the valid writes among those elements
}

// checkLists checks the append-only keys and adds their dependencies to the graph.
func (c *checker) checkLists() {
	groups := c.byKey(func(s *step) bool {
		return s.appends() || s.observed && (s.kind == stepRead || s.kind == stepLast || s.kind == stepLength)
	})
	lists := make(map[string]*list, len(groups))
	for _, accesses := range groups {
		lists[accesses[0].key] = c.orderList(accesses)
	}
	// Which operations have committed is known only after all lists have been ordered.
	c.checkAppendsSurvive()
	for _, accesses := range groups {
		l := lists[accesses[0].key]
		var known []versioned
		for _, a := range accesses {
			if !a.txn.committed {
				continue
			}
			if version, ok := c.versionOf(l, a); ok {
				known = append(known, versioned{a, version})
			}
		}
		c.addDependencies(l.writers, known)
		c.checkTimeOrder(known)
	}
}

// orderList takes the order of a key's writes from its longest read, and checks where each element came from.
func (c *checker) orderList(accesses []access) *list {
	l := &list{versions: map[string]int{}}
	writes := map[string]access{}
	for _, a := range accesses {
		if a.appends() {
			writes[a.value] = a
		} else if a.kind == stepRead && (l.longest.txn == nil || len(a.values) >= len(l.longest.values)) {
			l.longest = a
		}
	}
	if l.longest.txn == nil {
		return l
	}
	reader, key := l.longest.txn, l.longest.key
	for i, value := range l.longest.values {
		write := writes[value]
		if l.versions[value] != 0 {
			c.report(Duplicate, []*txn{write.txn, reader}, "#%d found %s twice in %s", reader.ID, value, key)
			continue
		}
		l.versions[value] = i + 1
		if c.checkSource(reader, key, value, write) {
			l.writers = append(l.writers, versioned{write, i + 1})
		}
	}
	return l
}

// checkAppendsSurvive requires that the final state has all appends of every committed operation.
func (c *checker) checkAppendsSurvive() {
	for _, t := range c.txns {
		final := c.final[t.Workload]
		if !t.committed || final == nil {
			continue
		}
		switch present, missing := c.partitionAppends(t); {
		case len(missing) == 0:
		case len(present) > 0:
			c.report(Torn, []*txn{t, final}, "of the writes of #%d, the final state has %s in %s but not %s in %s",
				t.ID, present[0].value, present[0].key, missing[0].value, missing[0].key)
		default:
			c.report(LostWrite, []*txn{t, final}, "#%d took effect, but the final state lacks %s in %s",
				t.ID, missing[0].value, missing[0].key)
		}
	}
}

// versionOf returns the version that a step wrote or read. It returns false if that is not known, and also reports an
// anomaly if the step's reply contradicts the longest read.
func (c *checker) versionOf(l *list, a access) (int, bool) {
	if l.longest.txn == nil {
		return 0, false
	}
	order := l.longest.values
	complete := c.final[a.txn.Workload] != nil // Otherwise, the list may have grown after its longest read.
	var version int
	var agrees bool
	switch a.kind {
	case stepRead:
		version = len(a.values)
		agrees = slices.Equal(a.values, order[:version])
	case stepLast:
		version = l.versions[a.value]
		if agrees = version > 0 || a.value == ""; !agrees && !complete {
			return 0, false
		}
	case stepLength:
		version = a.version
		agrees = version <= len(order) || !complete
	default:
		if version = l.versions[a.value]; version == 0 {
			return 0, false // checkAppendsSurvive reports the missing element.
		}
		agrees = !a.observed || a.version == version
	}
	if !agrees {
		c.report(IncompatibleOrder, []*txn{a.txn, l.longest.txn}, "#%d's view of %s contradicts the read by #%d",
			a.txn.ID, a.key, l.longest.txn.ID)
	}
	return version, agrees
}

// checkTotals requires that every read of all accounts finds the initial amount of money.
func (c *checker) checkTotals() {
	for _, t := range c.txns {
		if t.Workload != Transfers || t.outcome != Done {
			continue
		}
		read, total := 0, 0
		for _, s := range t.steps {
			if s.kind == stepLast {
				read++
				total += balanceOf(s.value)
			}
		}
		if want := accounts * initialBalance; read == accounts && total != want {
			c.report(WrongTotal, []*txn{t}, "#%d found a total of %d instead of %d", t.ID, total, want)
		}
	}
}
