package metrics

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

func TestFailoversAreCountedBeyondTheRecentOnes(t *testing.T) {
	var counter failoverCounter
	var all []topology.Failover
	for i := 1; i <= 20; i++ {
		all = append(all, topology.Failover{Shards: i})
		d := &topology.Topology{Epoch: uint64(i), Failovers: all[max(len(all)-8, 0):]}
		if first, again := counter.observe(d), counter.observe(d); first != i || again != i {
			t.Fatalf("after %d failovers, the counter returned %d and then %d", i, first, again)
		}
	}
}
