package snapshot

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

func TestLossMarkerIgnoresSplits(t *testing.T) {
	topo := &topology.Topology{Assignments: []topology.Assignment{{LostAt: 1000}, {}}}
	before := LossMarker(topo)
	if topo.Assignments = append(topo.Assignments, topo.Assignments[0]); LossMarker(topo) != before {
		t.Error("a split counts as a loss")
	}
	if topo.Assignments[2].LostAt = 2000; LossMarker(topo) == before {
		t.Error("the loss of the child goes unnoticed")
	}
}
