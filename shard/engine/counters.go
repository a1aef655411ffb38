package engine

import (
	"sync/atomic"

	"github.com/troupedb/troupe/shard/keyspace"
)

// NodeCounters keeps the cumulative counters of shards that have been closed on a node, so that the node's totals do
// not decrease when a shard moves away. It is safe for concurrent use.
type NodeCounters struct {
	// ID distinguishes this process from other nodes and from earlier runs of this node. Set it before use.
	ID uint64

	state atomic.Pointer[closedCounters] // nil stands for the zero value
}

// closedCounters is the state of NodeCounters. It is replaced, never changed.
type closedCounters struct {
	resets uint64
	sum    keyspace.Counters
}

// update replaces the state with a modified copy, which it returns. change may be called more than once.
func (c *NodeCounters) update(change func(*closedCounters)) closedCounters {
	for {
		old, next := c.state.Load(), closedCounters{}
		if old != nil {
			next = *old
		}
		if change(&next); c.state.CompareAndSwap(old, &next) {
			return next
		}
	}
}

// CounterReport is what one or more shards of a node know about the node's counters.
type CounterReport struct {
	Node   uint64            // NodeCounters.ID
	Resets uint64            // how often the counters have been reset; only reports with the same value are comparable
	Open   keyspace.Counters // sum over the reporting shards
	Closed keyspace.Counters // sum over all shards that the node has closed
}

// Report returns a report that includes no open shard.
func (c *NodeCounters) Report() CounterReport {
	if c == nil {
		return CounterReport{}
	}
	report := CounterReport{Node: c.ID}
	if s := c.state.Load(); s != nil {
		report.Resets, report.Closed = s.resets, s.sum
	}
	return report
}

// Reset sets the counters of closed shards to zero. The caller passes the result to ResetCounters of every shard.
func (c *NodeCounters) Reset() (resets uint64) {
	return c.update(func(s *closedCounters) { *s = closedCounters{resets: s.resets + 1} }).resets
}

// shardCounters connects a shard's counters, which its keyspace holds, to those of its node.
type shardCounters struct {
	node   *NodeCounters // nil if the shard belongs to no node
	resets uint64        // the last reset that the shard has applied
}

// retire moves the counters of a shard that is being closed to its node.
func (c *shardCounters) retire(ks *keyspace.Keyspace) {
	if c.node == nil {
		return
	}
	c.node.update(func(s *closedCounters) {
		if c.resets == s.resets {
			s.sum = s.sum.Plus(ks.Counters())
		}
	})
	ks.ResetCounters()
}

// CounterReport returns the counters of the shard and of the shards that its node has closed.
func (e *Engine) CounterReport() CounterReport {
	report := e.counters.node.Report()
	report.Resets, report.Open = e.counters.resets, e.KS.Counters()
	return report
}

// ResetCounters sets the shard's counters to zero. resets is the result of NodeCounters.Reset.
func (e *Engine) ResetCounters(resets uint64) {
	e.counters.resets = max(e.counters.resets, resets)
	e.KS.ResetCounters()
}
