package metrics

import (
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
)

// failoverCounter counts failovers. The topology keeps only the most recent failovers, so the length of its list is not
// a running total. A failoverCounter is safe for concurrent use.
type failoverCounter struct {
	mu    sync.Mutex
	epoch uint64 // epoch of the last topology observed
	seen  []topology.Failover
	total int
}

// observe counts the failovers in topo that it has not seen before, and returns the running total.
func (c *failoverCounter) observe(topo *topology.Topology) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if topo.Epoch < c.epoch {
		return c.total
	}
	for i, failover := range topo.Failovers {
		// A failover has one record for each node that took over shards.
		isSame := func(other topology.Failover) bool { return other.From == failover.From && other.At == failover.At }
		if !slices.ContainsFunc(c.seen, isSame) && !slices.ContainsFunc(topo.Failovers[:i], isSame) {
			c.total++
		}
	}
	c.epoch, c.seen = topo.Epoch, topo.Failovers
	return c.total
}
