package metrics

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

func TestFailoverCountOutlastsTopologyHistory(t *testing.T) {
	var counter failoverCounter
	var failovers []topology.Failover
	for i := 1; i <= 20; i++ {
		failovers = append(failovers, topology.Failover{To: 1, At: int64(i)}, topology.Failover{To: 2, At: int64(i)})
		topo := &topology.Topology{Epoch: uint64(i), Failovers: failovers[max(len(failovers)-8, 0):]}
		if first, again := counter.observe(topo), counter.observe(topo); first != i || again != i {
			t.Fatalf("after %d failovers, the counter returned %d and then %d", i, first, again)
		}
	}
}
