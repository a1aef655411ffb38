package catalog

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// TestEachShardGoesToItsBestCopy removes a primary of which no replica has all shards.
func TestEachShardGoesToItsBestCopy(t *testing.T) {
	s, apply := bootstrapped(t, 5, "a", "b", "c", "d", "e", "f")
	apply(NewSettings("replication-factor", "3"))
	addReplicas(t, s, apply, "ab ac")
	for i, sets := range [][2]topology.MemberSet{
		{{1, 2}}, {{1, 2}}, {{1, 3}, {4}}, {{1}, {6, 5, 4}}, {{1}, {6}},
	} {
		s.shards[i].InSync, s.shards[i].Stale = sets[0], sets[1]
	}
	apply(NewDown(s.ByID(id("f")), 0, nil, 1))
	apply(NewDown(s.ByID(id("a")), 0, nil, 1))
	remove, _ := s.NewRemove(id("a"), nil, 2)
	if err := apply(s.Prerequisite(remove, View{})).Err(); err != nil {
		t.Fatal(err)
	}
	for i, want := range []struct {
		primary topology.MemberNumber
		origin  topology.OriginKind
	}{
		{2, topology.OriginFailedOver}, {2, topology.OriginFailedOver}, {3, topology.OriginFailedOver},
		{5, topology.OriginStaleReplica}, {2, topology.OriginEmpty},
	} {
		if got := s.Assignment(i); got.Primary != want.primary || got.Origin.Kind != want.origin {
			t.Errorf("shard %d: got %+v, want %+v", i, got, want)
		}
	}
	if len(s.losses) != 2 || s.losses[0].Shards != 1 || s.losses[1].Shards != 1 || len(s.failovers) != 3 {
		t.Errorf("losses %+v, failovers %+v", s.losses, s.failovers)
	}
}

// TestShardMissingFromDiskGoesToStaleMember restarts a primary whose disk has only one of its two shards.
func TestShardMissingFromDiskGoesToStaleMember(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b")
	s.ByID(id("a")).DiskID = testDiskID
	addReplicas(t, s, apply, "ab")
	dropRetained(s, apply)
	join := restartEntry("a", RestartInfo{})
	join.GetJoin().Ended = 1
	AddStoredShards(join, []topology.StoredShard{{Shard: 0, Epoch: 1}})
	if err := apply(join).Err(); err != nil || s.shards[0].Primary != 1 || s.shards[1].Primary != 2 ||
		len(s.losses) != 1 || s.losses[0].Kind != topology.LossStaleReplica {
		t.Errorf("shards %+v, losses %+v, error %v", s.shards, s.losses, err)
	}
}
