package replication

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

func TestArrivingShardsAreNotGrowth(t *testing.T) {
	const gb = 1 << 30
	var g growthBaseline
	if g.exceeded(map[int]int64{0: gb}) || g.exceeded(map[int]int64{0: gb, 1: gb}) {
		t.Error("a replica on a full node is dropped because it has received another shard")
	}
	if !g.exceeded(map[int]int64{0: gb, 1: 2 * gb}) {
		t.Error("a replica on a full node may grow by half")
	}
}

func TestStaleCopyOfFailedPrimaryIsKept(t *testing.T) {
	self := topology.NewMemberSet(1)
	topo := &topology.Topology{
		Self: 1, Members: []topology.Member{{Number: 1}, {Number: 2}, {Number: 3}, {Number: 4}},
		Assignments: []topology.Assignment{
			{Primary: 2, Stale: self}, {Primary: 2, Stale: self, Wanted: self}, {Primary: 3, Stale: self},
			{Primary: 4, Stale: self}, {Primary: 2},
		},
	}
	topo.Members[2].State = topology.Down
	got := expendableCopies(topo, func(n topology.MemberNumber) bool { return n == 4 })
	if !slices.Equal(got, []int{0}) {
		t.Errorf("the copies of the shards %v may be freed, want only that of shard 0", got)
	}
}
