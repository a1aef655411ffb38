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

// TestStaleMembersOutlastChangesOfPrimary follows a shard whose set does not fill up again.
func TestStaleMembersOutlastChangesOfPrimary(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a", "b", "c", "d")
	apply(NewSettings("replication-factor", "3"))
	expect := func(step string, inSync, stale topology.MemberSet) {
		t.Helper()
		if sh := s.Assignment(0); sh.InSync != inSync || sh.Stale != stale {
			t.Fatalf("after %s: the set is %v, and the stale members are %v", step, sh.InSync, sh.Stale)
		}
	}
	addReplicas(t, s, apply, "ab ac")
	dropRetained(s, apply)
	a, c := s.ByID(id("a")), s.ByID(id("c"))
	apply(NewGracefulRestart(a, false, 1))
	apply(NewSwitchover(a, c.incarnationRef(), []topology.StoredShard{{Epoch: 1}}, 9, true))
	expect("a switchover", topology.MemberSet{3}, topology.MemberSet{1, 2})
	addReplicas(t, s, apply, "cd")
	apply(NewReplicaDrop(c, s.ByID(id("b")).incarnationRef(), false))
	expect("b has run out of memory", topology.MemberSet{3, 4}, topology.MemberSet{1})
	join := rejoinEntry("c", 2, 'c', nil, 1)
	AddStoredShards(join, []topology.StoredShard{{Epoch: 2}})
	apply(NewDown(s.ByID(id("d")), 0, nil, 1))
	apply(join)
	expect("a restart of the primary", topology.MemberSet{3}, topology.MemberSet{4, 1})
	addReplicas(t, s, apply, "ca cb")
	expect("the set has filled up", topology.MemberSet{3, 1, 2}, topology.MemberSet{})
}

// TestOnlyRunningStaleMemberDelaysSplit also verifies that the split forgets a stale member that is down.
func TestOnlyRunningStaleMemberDelaysSplit(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a", "b")
	addReplicas(t, s, apply, "ab")
	dropRetained(s, apply)
	begin := NewSplitBegin(0, 1, 100, id("a"))
	if r := apply(begin); r.Refused != NotReplicated {
		t.Errorf("with a running stale member: %+v", r)
	}
	apply(NewDown(s.ByID(id("b")), 0, nil, 1))
	apply(NewPlaceReplicas(Placement{Epoch: 1}))
	apply(NewMoveCommit(0, apply(begin).Move))
	if s.Shards() != 2 || s.hasStaleCopy(&s.members[0], &s.members[1]) {
		t.Errorf("after the split: %+v", s.shards)
	}
}

// TestFailedOverPrimaryStaysStale restarts a former primary while its successor has no replica.
func TestFailedOverPrimaryStaysStale(t *testing.T) {
	for name, c := range map[string]struct {
		condition topology.StoreCondition
		stored    []topology.StoredShard
		want      topology.MemberSet
	}{
		// The replica that did not report has every committed write, so no copy from that epoch is better.
		"intact store":    {topology.StoreIntact, []topology.StoredShard{{Epoch: 1}}, topology.MemberSet{3, 1}},
		"lost tail":       {topology.StoreLostTail, []topology.StoredShard{{Epoch: 1}}, topology.MemberSet{3, 1}},
		"damaged store":   {topology.StoreDamaged, []topology.StoredShard{{Epoch: 1}}, topology.MemberSet{3, 1}},
		"without a copy":  {topology.StoreIntact, nil, topology.MemberSet{3}},
		"unfinished move": {topology.StoreIntact, []topology.StoredShard{{MoveID: 1}}, topology.MemberSet{3}},
	} {
		s, apply := bootstrapped(t, 1, "a", "b", "c")
		s.ByID(id("a")).DiskID = testDiskID
		addReplicas(t, s, apply, "ab ac")
		a, b := s.ByID(id("a")), s.ByID(id("b"))
		reporters := []topology.IncarnationID{b.IncarnationID}
		apply(WithReports(failoverTo(a, b, true, nil, 1), a.LogVersion, testCut, reporters))
		join := restartEntry("a", RestartInfo{Condition: c.condition})
		AddStoredShards(join, c.stored)
		if err := apply(join).Err(); err != nil || s.shards[0].Stale != c.want {
			t.Errorf("%s: the stale members are %v, error %v", name, s.shards[0].Stale, err)
		}
	}
}

// TestLastCopyOfLostWritesIsSetAside restarts a former primary after its shard has been emptied.
func TestLastCopyOfLostWritesIsSetAside(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a", "b")
	s.ByID(id("a")).DiskID = testDiskID
	addReplicas(t, s, apply, "ab")
	apply(failoverTo(s.ByID(id("a")), s.ByID(id("b")), true, nil, 1))
	apply(rejoinEntry("b", 2, 'b', nil, 2))
	join := restartEntry("a", RestartInfo{})
	AddStoredShards(join, []topology.StoredShard{{Epoch: 1}})
	if r := apply(join); r.Refused != DataAbandoned {
		t.Errorf("got %+v for the shard %+v", r, s.shards[0])
	}
}
