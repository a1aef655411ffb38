package placement

import (
	"maps"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

func TestRepairOfFullCluster(t *testing.T) {
	for name, tc := range map[string]struct {
		limit         int64 // of the member that lacks ten replicas of 10 MiB each
		serves, stale bool
		want          int
	}{
		"exact fit":                 {limit: 100, serves: true, want: 10},
		"cannot finish":             {limit: 95, serves: true, want: 8},
		"returns with stale copies": {limit: 95, serves: true, stale: true, want: 10},
		"returns empty":             {limit: 95, want: 10},
		"too small":                 {limit: 50, want: 4},
	} {
		c := placed(2, limited(100, tc.limit), append(slices.Repeat([]topology.MemberSet{set(1)}, 10), set(2, 1))...)
		c.Shards[10].Load = 0
		for i := range 10 {
			if tc.stale {
				c.Shards[i].Stale = set(2)
			}
		}
		if !tc.serves {
			c.Shards = c.Shards[:10]
		}
		if got := len(c.Repair()); got != tc.want {
			t.Errorf("%s: %d shards are repaired, want %d", name, got, tc.want)
		}
	}
}

func TestDrainReservesBeforeItsMovesBegin(t *testing.T) {
	c := placed(2, limited(100, 100, 100), set(1, 2))
	c.Members[0].State = topology.Leaving
	budgets, want := c.Budgets(c.Repair()), map[int]int64{c.Shards[0].FirstSlot: 10 * mb * 9 / 8}
	if len(budgets[2].Reservations) > 0 || !maps.Equal(budgets[3].Reservations, want) {
		t.Errorf("the replica has the budget %v, and the third member %v", budgets[2], budgets[3])
	}
}

func TestSmallestReplicaLimitsGrowth(t *testing.T) {
	c := placed(2, limited(1000, 400, 800), set(1, 2), set(1, 3))
	if got := c.Budgets(nil)[1].MaxServed; got != 460*mb {
		t.Errorf("the shards may grow to %d MiB, want 460", got/mb)
	}
}

func TestFullHubGetsOneReplica(t *testing.T) {
	c := placed(2, limited(99, 99, 99), slices.Repeat([]topology.MemberSet{set(1)}, 10)...)
	c.Dense = true
	for i, s := range c.after(c.Repair()...).Shards {
		if s.Replicas != set(2) {
			t.Errorf("shard %d has the replicas %v", i, s.Replicas.Members())
		}
	}
}

func TestDenseClusterLeavesSmallNode(t *testing.T) {
	for name, tc := range map[string]struct {
		members []Member
		want    topology.MemberSet
	}{
		"small replica":       {limited(300, 100, 300), set(1, 3)},
		"small hub":           {limited(100, 300, 300), set(2, 3)},
		"only one large node": {limited(100, 100, 300), set(1, 2)},
	} {
		c := placed(2, tc.members, slices.Repeat([]topology.MemberSet{set(1, 2)}, 10)...)
		c.Dense = true
		if s := c.after(c.Gather()...).Shards[0]; s.Primary != tc.want[0] || s.Replicas != set(tc.want[1]) {
			t.Errorf("%s: the shard is on %d and %v", name, s.Primary, s.Replicas.Members())
		}
	}
}
