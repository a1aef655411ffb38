package catalog

import (
	"fmt"
	"testing"
)

func TestBalancingWaitsForSnapshot(t *testing.T) {
	const later = 2 * opsImbalanceTime
	for name, end := range map[string]func(*balanceTest) (now int64){
		"snapshot ends": func(r *balanceTest) int64 { r.loads.ReportResources(2, Resources{}); return later },
		"operator asks": func(r *balanceTest) int64 { r.controller.Rebalance(later); return later },
		"limit":         func(*balanceTest) int64 { return maxSnapshotHold },
	} {
		t.Run(name, func(t *testing.T) {
			moves, split := newBalanceTest(t), newBalanceTest(t)
			first, _ := split.s.Slots().Range(2)
			moves.report(100, 100, 900, 900)
			split.reportShard2(func(l *ShardLoad) { l.Hot, l.OpsMedian = true, first+5 })
			for _, r := range []*balanceTest{moves, split} {
				r.loads.ReportResources(2, Resources{TakesSnapshot: true})
				r.expectNoActions(0, later)
			}
			moves.expectActions(end(moves), "move shard 2 at epoch 1 from member 1 to member 2: data_size; "+
				"move shard 0 at epoch 2 from member 2 to member 1: data_size")
			split.expectActions(end(split), fmt.Sprintf(hotSplit, first+5))
		})
	}
}

func TestDrainDoesNotWaitForSnapshot(t *testing.T) {
	r := newBalanceTest(t)
	r.loads.ReportResources(1, Resources{TakesSnapshot: true})
	r.report(100, 100, 100, 100)
	r.apply(NewLeaving(id("b"), 1))
	r.expectActions(0, "move shard 0 at epoch 2 from member 2 to member 1: evacuate; "+
		"move shard 1 at epoch 2 from member 2 to member 1: evacuate")
}
