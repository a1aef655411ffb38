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
		change(&next)
		if c.state.CompareAndSwap(old, &next) {
			return next
		}
	}
}

// CounterReport is a node's counters as reported by one or more of its shards.
type CounterReport struct {
	Node   uint64            // NodeCounters.ID
	Resets uint64            // number of resets so far; reports are comparable only if it matches
	Open   keyspace.Counters // sum over the reporting shards
	Closed keyspace.Counters // sum over all shards that the node has closed
}

// Report returns a report that covers only the node's closed shards.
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

// Reset zeroes the counters of closed shards and returns the new reset count. The caller must pass that count to
// Engine.ResetCounters on every shard.
func (c *NodeCounters) Reset() (resets uint64) {
	return c.update(func(s *closedCounters) { *s = closedCounters{resets: s.resets + 1} }).resets
}

// shardCounters links a shard's counters, which are stored in its keyspace, to the node's NodeCounters.
type shardCounters struct {
	node   *NodeCounters // nil if the shard belongs to no node
	resets uint64        // the last reset that the shard has applied
}

// retire adds the counters of a shard that is being closed to the node's totals, and zeroes them. They are dropped
// instead if the node has been reset and the shard has not applied that reset yet.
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

// CounterReport returns the shard's counters together with the totals of the node's closed shards.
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
