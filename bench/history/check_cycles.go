package history

import (
	"fmt"
	"slices"
	"sort"
	"strings"
)

// A versioned is a step together with the version of the key that it wrote or read.
type versioned struct {
	access
	version int
}

// countUpTo returns the number of writers, which are sorted by version, that wrote the given version or an earlier one.
func countUpTo(writers []versioned, version int) int {
	return sort.Search(len(writers), func(i int) bool { return writers[i].version > version })
}

// addDependencies adds the edges that one key implies. writers is sorted by version and may have gaps. known holds all
// steps of committed operations whose version is known, with the steps of each operation together and in order.
func (c *checker) addDependencies(writers, known []versioned) {
	for i := 1; i < len(writers); i++ {
		c.graph.add(writers[i-1].txn.ID, writers[i].txn.ID, writeWrite, writers[i].key)
	}
	for i, k := range known {
		if i > 0 && known[i-1].txn == k.txn {
			c.checkIsolated(known[i-1], k)
		}
		if k.writes() {
			continue
		}
		seen := countUpTo(writers, k.version)
		if seen > 0 {
			c.graph.add(writers[seen-1].txn.ID, k.txn.ID, writeRead, k.key)
		}
		if seen < len(writers) {
			c.graph.add(k.txn.ID, writers[seen].txn.ID, readWrite, k.key)
		}
	}
}

// checkIsolated requires that nothing else changed a key between two consecutive steps of one operation.
func (c *checker) checkIsolated(previous, next versioned) {
	found := next.version
	if next.writes() {
		found--
	}
	if found != previous.version {
		c.report(NotIsolated, []*txn{next.txn}, "#%d saw %s at version %d, but its next step found version %d",
			next.txn.ID, next.key, previous.version, found)
	}
}

// checkCycles adds the order of time to the graph and reports a short cycle from each strongly connected component.
func (c *checker) checkCycles() {
	c.addRealTime()
	for _, t := range c.txns {
		c.addPipelineOrder(t)
	}
	for _, cycle := range c.graph.cycles(maxPerKind) {
		var involved []*txn
		var reasons []string
		for i, e := range cycle {
			from := c.txns[cycle[(i+len(cycle)-1)%len(cycle)].to]
			involved = append(involved, from)
			reasons = append(reasons, e.explain(from.ID))
		}
		c.report(Cycle, involved, "each operation must precede the next: %s", strings.Join(reasons, "; "))
	}
}

// addPipelineOrder orders an operation after those earlier ones of its pipeline that it must not overtake; see
// "Pipelines" in docs/ordering.md.
func (c *checker) addPipelineOrder(t *txn) {
	pushes := slices.ContainsFunc(t.steps, func(s step) bool { return s.push })
	for op := t.follows; op != nil && t.committed; op = op.follows {
		earlier := c.txns[op.ID]
		if earlier.outcome != Done {
			continue
		}
		for _, e := range earlier.steps {
			switch {
			case e.kind == stepTime, e.kind == stepPublish:
			case slices.ContainsFunc(t.steps, func(s step) bool { return s.key == e.key }):
				c.graph.add(earlier.ID, t.ID, pipelined, e.key)
			case pushes && e.kind == stepAppend && !e.push:
				c.graph.add(earlier.ID, t.ID, handedOver, e.key)
			case c.options.StrictPipelines:
				c.graph.add(earlier.ID, t.ID, strictlyPipelined, "")
			}
		}
	}
}

// addRealTime orders every operation before those that were called after it settled. A chain of auxiliary nodes, one
// for each return, needs only a linear number of edges for that.
func (c *checker) addRealTime() {
	done := slices.DeleteFunc(slices.Clone(c.txns), func(t *txn) bool { return !t.committed || t.settled() > t.Return })
	sort.Slice(done, func(i, j int) bool { return done[i].Return < done[j].Return })
	first := c.graph.addAuxiliary(len(done))
	for i, t := range done {
		c.graph.add(t.ID, first+i, realTime, "")
		if i > 0 {
			c.graph.add(first+i-1, first+i, realTime, "")
		}
	}
	for _, t := range c.txns {
		earlier := sort.Search(len(done), func(i int) bool { return done[i].Return > t.Call })
		if t.committed && earlier > 0 {
			c.graph.add(first+earlier-1, t.ID, realTime, "")
		}
	}
}

// A dependency is a reason why one operation must precede another.
type dependency int

const (
	writeWrite dependency = iota
	writeRead
	readWrite
	realTime
	pipelined
	handedOver
	strictlyPipelined
)

func (e edge) explain(from int) string {
	switch e.kind {
	case writeWrite:
		return fmt.Sprintf("#%d wrote %s before #%d did", from, e.key, e.to)
	case writeRead:
		return fmt.Sprintf("#%d wrote %s and #%d saw that", from, e.key, e.to)
	case readWrite:
		return fmt.Sprintf("#%d read %s and missed the write of #%d", from, e.key, e.to)
	case realTime:
		return fmt.Sprintf("#%d returned before #%d was called", from, e.to)
	case handedOver:
		return fmt.Sprintf("#%d wrote %s before the push of #%d in a pipeline", from, e.key, e.to)
	case strictlyPipelined:
		return fmt.Sprintf("#%d preceded #%d in a pipeline", from, e.to)
	default:
		return fmt.Sprintf("#%d preceded #%d in a pipeline, and both use %s", from, e.to, e.key)
	}
}
