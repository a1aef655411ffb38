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
	for _, failover := range topo.Failovers {
		if !slices.Contains(c.seen, failover) {
			c.total++
		}
	}
	c.epoch, c.seen = topo.Epoch, topo.Failovers
	return c.total
}
