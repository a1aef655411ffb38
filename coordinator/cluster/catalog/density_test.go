package catalog

import (
	"testing"

	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// The traffic of all members counts, and a new leader continues from the mode in its snapshot.
func TestPlacementModeOutlastsLeader(t *testing.T) {
	b := newBalanceTest(t)
	resources := Resources{MaxMemory: 100 << 20, Traffic: placement.Traffic{LinkedPerSec: 10, WaitingPercent: 50}}
	b.loads.ReportResources(1, resources)
	b.loads.ReportResources(2, resources)
	for _, term := range []struct {
		shardMiB int64
		want     placement.Cause
	}{
		{15, placement.TooLarge}, {14, placement.Contended}, {19, placement.Contended},
		{20, placement.SpreadForMemory}, {1, placement.SpreadForMemory},
	} {
		if err := b.s.Restore(b.s.Snapshot()); err != nil {
			t.Fatal(err)
		}
		b.report(term.shardMiB, term.shardMiB, term.shardMiB, term.shardMiB)
		c := NewController(0)
		for now := int64(0); now < 60_000; now += 1000 {
			for _, a := range decideWithPlan(c, b.s, View{Now: now, Raft: b.raft, Loads: &b.loads}) {
				if change, ok := a.(ChangeMode); ok {
					b.apply(NewPlacementMode(change.To))
				}
			}
		}
		topo, got := b.s.Topology("", 0, nil), c.Density().Cause
		if got != term.want || (topo.Hub != 0) != (got == placement.Contended) ||
			topo.SpreadsForMemory != (got == placement.SpreadForMemory) {
			t.Errorf("%+v: the cause is %q, and the hub is %d", term, got, topo.Hub)
		}
	}
}
