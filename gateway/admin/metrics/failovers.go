package metrics

import (
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
)

// failoverCounter counts failovers. The topology lists only the most recent ones, so the length of that list cannot be
// used. It is safe for concurrent use.
type failoverCounter struct {
	mu    sync.Mutex
	epoch uint64 // epoch of the topology that seen was taken from
	seen  []topology.Failover
	total int
}

// observe returns the number of distinct failovers in topo and in the topologies of all earlier calls.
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
