package placement

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"pgregory.net/rapid"
)

// TestOpsBalanceTerminates verifies that moves for size and moves for traffic never undo each other, and that the
// highest command rate never increases.
func TestOpsBalanceTerminates(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		members, shards := make([]Member, rapid.IntRange(1, 5).Draw(t, "members")), make([]Shard, 16)
		for i := range members {
			members[i].Number = topology.MemberNumber(i + 1)
		}
		for i := range shards {
			shards[i] = Shard{Primary: 1, Slots: 1024, Load: rapid.Int64Range(50, 150).Draw(t, "load"),
				OpsPerSec: rapid.Int64Range(0, 1000).Draw(t, "ops per second")}
		}
		apply := func(moves []Move) bool {
			for _, m := range moves {
				shards[m.Shard].Primary = m.To
			}
			return len(moves) > 0
		}
		busiest := func() (highest int64) {
			rates := map[topology.MemberNumber]int64{}
			for _, s := range shards {
				rates[s.Primary] += s.OpsPerSec
				highest = max(highest, rates[s.Primary])
			}
			return highest
		}
		for apply(Plan(shards, members, 64)) {
		}
		for round, before := 0, busiest(); apply(PlanOpsBalance(shards, members, 64, 100)); round++ {
			if undone := Plan(shards, members, 64); len(undone) > 0 || busiest() > before || round > 100 {
				t.Fatalf("round %d: the highest rate is %d, was %d, and Plan returns %v",
					round, busiest(), before, undone)
			}
			before = busiest()
		}
	})
}
