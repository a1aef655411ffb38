package history

import (
	"slices"
	"strings"
)

// checkQueues compares the final state with the pushes and moves of the Queues workload.
func (c *checker) checkQueues() {
	final := c.final[Queues]
	if final == nil || c.damaged[Queues] {
		return
	}
	accesses := c.accesses(func(s *step) bool { return s.kind == stepPush || s.kind == stepMove })
	accesses = slices.DeleteFunc(accesses, func(a access) bool { return a.txn.Workload != Queues })
	pushes, moves := map[string]access{}, map[string]access{}
	for _, a := range accesses {
		if a.kind == stepPush {
			pushes[a.value] = a
		} else {
			moves[a.key] = a
		}
	}
	location := map[string]string{}
	for _, s := range final.steps {
		for _, value := range s.values {
			if other, ok := location[value]; ok {
				c.report(Duplicate, []*txn{pushes[value].txn, moves[other].txn, moves[s.key].txn, final},
					"%s was pushed once, but it is in both %s and %s", value, other, s.key)
			}
			location[value] = s.key
			c.checkSource(final, s.key, value, pushes[value])
			c.checkTakenInTime(moves[s.key].txn, pushes[value].txn)
		}
		if move, ok := moves[s.key]; ok {
			c.checkMove(move, s.values, final)
		}
	}
	for _, a := range accesses {
		if a.kind == stepPush && a.txn.outcome == Done && location[a.value] == "" {
			c.report(LostWrite, []*txn{a.txn, final}, "#%d pushed %s, but it is in no list", a.txn.ID, a.value)
		}
	}
}

// checkPops requires that each element of the Pops workload was returned by one pop, or is still in its queue.
func (c *checker) checkPops() {
	final := c.final[Pops]
	if final == nil || c.damaged[Pops] {
		return
	}
	pushes := c.accesses(func(s *step) bool { return s.kind == stepPush })
	sources, finders := map[string]access{}, map[string]*txn{}
	for _, push := range pushes {
		sources[push.value] = push
	}
	find := func(t *txn, key, value string) {
		if other := finders[value]; other != nil {
			c.report(Duplicate, []*txn{other, t}, "%s was pushed once, but #%d and #%d found it", value, other.ID, t.ID)
		}
		finders[value] = t
		c.checkSource(t, key, value, sources[value])
	}
	var uncertain []*txn
	for _, pop := range c.accesses(func(s *step) bool { return s.kind == stepPop }) {
		if pop.txn.outcome == Unknown {
			uncertain = append(uncertain, pop.txn)
		} else if pop.value != "" {
			find(pop.txn, pop.key, pop.value)
		}
	}
	for _, s := range final.steps {
		for _, value := range s.values {
			find(final, s.key, value)
		}
	}
	c.checkMissingElements(slices.DeleteFunc(pushes, func(push access) bool {
		return push.txn.Workload != Pops || push.txn.outcome != Done || finders[push.value] != nil
	}), uncertain)
}

// checkMissingElements requires for each push a different one of pops, whose outcomes are unknown, that can have taken
// its element. It starts with the last push, because any pop that explains it would also explain an earlier one.
func (c *checker) checkMissingElements(pushes []access, pops []*txn) {
	for _, push := range slices.Backward(pushes) {
		if i := slices.IndexFunc(pops, func(pop *txn) bool { return pop.settled() > push.txn.Call }); i >= 0 {
			pops = slices.Delete(pops, i, i+1)
		} else {
			c.report(LostWrite, []*txn{push.txn}, "%s is in no list, but no pop can have taken it", push.value)
		}
	}
}

// checkTakenInTime requires that an element was added before the operation that took it had settled. It does nothing
// if either operation is nil.
func (c *checker) checkTakenInTime(taker, adder *txn) {
	if taker != nil && adder != nil && taker.settled() < adder.Call {
		c.report(LateWrite, []*txn{taker, adder}, "#%d took an element that #%d added after that command's reply",
			taker.ID, adder.ID)
	}
}

// checkMove compares the reply to a move with the final contents of its destination, which nothing else writes.
func (c *checker) checkMove(move access, moved []string, final *txn) {
	involved, id := []*txn{move.txn, final}, move.txn.ID
	switch {
	case len(moved) > 1:
		c.report(Duplicate, involved, "#%d moved several elements: %v", id, moved)
	case len(moved) == 1 && (move.txn.outcome == NotExecuted || move.observed && move.value == ""):
		c.report(AbortedRead, involved, "#%d reported that it moved nothing, but it moved %s", id, moved[0])
	case move.observed && move.value != "" && !slices.Contains(moved, move.value):
		c.report(LostWrite, involved, "#%d moved %s, but %s holds %v", id, move.value, move.key, moved)
	}
}

// checkRing requires that every read of the whole ring finds each token exactly once.
func (c *checker) checkRing() {
	for _, t := range c.txns {
		if t.Workload != Ring || t.outcome != Done || len(t.steps) != ringLists {
			continue
		}
		found := map[string]int{}
		for _, s := range t.steps {
			for _, token := range s.values {
				found[token]++
			}
		}
		for i := range ringTokens {
			token := tokenName(i)
			if found[token] == 0 {
				c.report(LostWrite, []*txn{t}, "#%d found %s in no list", t.ID, token)
			} else if found[token] > 1 {
				c.report(Duplicate, []*txn{t}, "#%d found %s %d times", t.ID, token, found[token])
			}
			delete(found, token)
		}
		if len(found) > 0 {
			c.report(Garbage, []*txn{t}, "#%d found elements that are not tokens: %v", t.ID, found)
		}
	}
}

// A group is what the history shows about the consumer group of one stream. Entries are identified by their IDs.
type group struct {
	key       string
	final     *txn
	reads     map[string]access // by consumer
	added     map[string]*txn   // the XADD of each value
	delivered map[string]*txn   // the read that returned the entry
	acked     map[string]*txn   // the XACK that removed the entry, or may have
	pending   map[string]string // the entry's consumer in the final state
	entries   []string          // "ID=value" for each entry in the final state
	last      string            // the last delivered ID in the final state
}

// checkGroups requires that a consumer group delivers each entry once, and keeps it pending until it is acknowledged.
func (c *checker) checkGroups() {
	final := c.final[ConsumerGroups]
	if final == nil {
		return
	}
	for _, accesses := range c.byKey(func(s *step) bool { return s.kind >= stepDeliver || s.kind == stepAddEntry }) {
		g := &group{key: accesses[0].key, final: final, reads: map[string]access{}, delivered: map[string]*txn{},
			acked: map[string]*txn{}, pending: map[string]string{}, added: map[string]*txn{}}
		for _, a := range accesses {
			c.addToGroup(g, a)
		}
		if g.last == "" {
			c.report(LostWrite, []*txn{final}, "the consumer group of %s no longer exists", g.key)
			continue
		}
		c.checkDeliveries(g, accesses)
	}
}

func (c *checker) addToGroup(g *group, a access) {
	switch {
	case a.kind == stepAddEntry:
		g.added[a.value] = a.txn
	case a.kind == stepDeliver:
		g.reads[a.value] = a
		if a.observed && len(a.values) > 0 {
			id, _, _ := strings.Cut(a.values[0], "=")
			if other := g.delivered[id]; other != nil {
				c.report(Duplicate, []*txn{other, a.txn}, "entry %s of %s was delivered twice", id, g.key)
			}
			g.delivered[id] = a.txn
		}
	case a.kind == stepAck:
		if a.observed && a.version > 0 || a.txn.outcome == Unknown && g.acked[a.value] == nil {
			g.acked[a.value] = a.txn
		}
	case a.txn != g.final:
	case a.kind == stepEntries:
		g.entries = a.values
	case a.kind == stepPending:
		for _, entry := range a.values {
			id, consumer, _ := strings.Cut(entry, "=")
			g.pending[id] = consumer
		}
	case a.kind == stepLastDelivered:
		g.last = a.value
	}
}

func (c *checker) checkDeliveries(g *group, accesses []access) {
	// The group has passed the entries up to the last delivered ID.
	end := 1 + slices.IndexFunc(g.entries, func(e string) bool { return strings.HasPrefix(e, g.last+"=") })
	passed, consumers := map[string]bool{}, map[string]bool{}
	for _, entry := range g.entries[:end] {
		passed[entry] = true
		id, value, _ := strings.Cut(entry, "=")
		if consumer, ok := g.pending[id]; ok {
			c.checkTakenInTime(g.reads[consumer].txn, g.added[value])
			c.checkPending(g, id, consumers[consumer])
			consumers[consumer] = true
		} else if g.acked[id] == nil {
			c.report(LostWrite, []*txn{g.delivered[id], g.final},
				"the group has passed entry %s of %s, but it is neither pending nor acknowledged", id, g.key)
		}
	}
	for _, a := range accesses {
		if a.kind == stepDeliver && a.observed && len(a.values) > 0 && !passed[a.values[0]] {
			c.report(LostWrite, []*txn{a.txn, g.final},
				"#%d received %s from %s, but the final state does not show that entry as delivered",
				a.txn.ID, a.values[0], g.key)
		}
	}
}

// checkPending checks an entry that is pending in the final state. repeated is set if its consumer has another one.
func (c *checker) checkPending(g *group, id string, repeated bool) {
	consumer, delivered, ack := g.pending[id], g.delivered[id], g.acked[id]
	read := g.reads[consumer]
	involved := []*txn{read.txn, delivered, ack, g.final}
	switch {
	case !c.checkSource(g.final, g.key, "consumer "+consumer, read):
	case repeated:
		c.report(Duplicate, involved, "#%d asked for one entry of %s, but took several", read.txn.ID, g.key)
	case delivered != nil && delivered != read.txn:
		c.report(Duplicate, involved, "entry %s of %s was delivered to #%d, but is pending for #%d",
			id, g.key, delivered.ID, read.txn.ID)
	case delivered == nil && read.observed:
		c.report(AbortedRead, involved, "#%d took entry %s of %s, but did not return it", read.txn.ID, id, g.key)
	case ack != nil && ack.outcome == Done:
		c.report(LostWrite, involved, "#%d acknowledged entry %s of %s, but it is still pending", ack.ID, id, g.key)
	}
}
