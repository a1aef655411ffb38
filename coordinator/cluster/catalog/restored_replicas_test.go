package catalog

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// withFailedPair returns a catalog in which the primary a and its only replica b are down, and b has been failed over
// to c. All members have disks.
func withFailedPair(t *testing.T) (*State, func(*Entry) Result) {
	t.Helper()
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	for i := range s.members {
		s.members[i].DiskID = testDiskID
	}
	addReplicas(t, s, apply, "ab bc")
	apply(NewDown(s.ByID(id("a")), 0, nil, 1))
	apply(NewDown(s.ByID(id("b")), 0, nil, 1))
	if err := apply(failoverTo(s.ByID(id("b")), s.ByID(id("c")), false, nil, 1)).Err(); err != nil {
		t.Fatal(err)
	}
	return s, apply
}

// replicaOfA is what an intact store reports if it replicates the log of a.
var replicaOfA = RestartInfo{
	ReplicaLogs: []LogPosition{{1, 100}}, Copies: []topology.StoredShard{{Shard: 0, Epoch: 1}, {Shard: 1, Epoch: 1}},
}

// withRestoredReplica is like withFailedPair, but b has joined again with its replica.
func withRestoredReplica(t *testing.T) (*State, func(*Entry) Result) {
	t.Helper()
	s, apply := withFailedPair(t)
	if err := apply(restartEntry("b", replicaOfA)).Err(); err != nil {
		t.Fatal(err)
	}
	return s, apply
}

// TestJoinClassifiesReplica verifies what becomes of a replica when its member joins again.
func TestJoinClassifiesReplica(t *testing.T) {
	for _, c := range []struct {
		name                   string
		condition              topology.StoreCondition
		noLog, otherDisk, full bool
		want                   string
	}{
		{name: "intact store", want: "restored"},
		{name: "lost tail", condition: topology.StoreLostTail, want: "stale"},
		{name: "damaged store", condition: topology.StoreDamaged, want: "stale"},
		{name: "bad disk", full: true, want: "stale"},
		{name: "store without the log", noLog: true, want: "forgotten"},
		{name: "another disk", otherDisk: true, want: "forgotten"},
	} {
		s, apply := withFailedPair(t)
		a, b, info := s.ByID(id("a")), s.ByID(id("b")), replicaOfA
		if info.Condition, b.BadDisk = c.condition, c.full; c.noLog {
			info.ReplicaLogs, info.Copies = nil, nil
		}
		join, version := restartEntry("b", info), a.LogVersion
		if c.otherDisk {
			join.GetJoin().Member.DiskId++
		}
		got := "forgotten"
		switch r := apply(join); {
		case r.Refused != Accepted || a.LogVersion == version || a.HasInSyncReplica(&b.Member):
			t.Errorf("%s: the result is %+v, and the primary is %+v", c.name, r, a)
		case a.HasRestoredReplica(&b.Member):
			got = "restored"
		case s.hasStaleCopy(a, b):
			got = "stale"
		}
		if got != c.want {
			t.Errorf("%s: the replica is %s, want %s", c.name, got, c.want)
		}
		if err := s.Restore(s.Snapshot()); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

// TestRestoredReplicaWaitsForPrimary verifies that the controller promotes a restored replica only after replace-after,
// and that nothing is reported as lost.
func TestRestoredReplicaWaitsForPrimary(t *testing.T) {
	for replaceAfter, due := range map[string]int64{"60": 60_000, "0": 5000} {
		s, apply := withRestoredReplica(t)
		apply(NewSettings("replace-after", replaceAfter))
		c := NewController(0)
		c.observe(s, View{})
		if actions := c.failoverActions(s, View{Now: due - 1}); len(actions) > 0 {
			t.Fatalf("replace-after %s: premature %v", replaceAfter, actions)
		}
		actions := c.failoverActions(s, View{Now: due})
		if len(actions) != 1 || !NeedsSeal(actions[0].(Propose).Entry) {
			t.Fatalf("replace-after %s: got %v, want a failover with a seal", replaceAfter, actions)
		}
		if r := apply(actions[0].(Propose).Entry); !r.Changed || s.Assignment(0).Primary != 2 || len(s.losses) > 0 {
			t.Errorf("the result is %+v, shard 0 is %+v, and the losses are %v", r, s.Assignment(0), s.losses)
		}
	}
}

// TestJoiningPrimaryAndRestoredReplica verifies that a primary resumes its shards only if its store is intact.
func TestJoiningPrimaryAndRestoredReplica(t *testing.T) {
	for condition, primary := range map[topology.StoreCondition]topology.MemberNumber{
		topology.StoreIntact: 1, topology.StoreLostTail: 2, topology.StoreDamaged: 2,
	} {
		s, apply := withRestoredReplica(t)
		join := restartEntry("a", RestartInfo{Condition: condition})
		AddStoredShards(join, []topology.StoredShard{{Shard: 0, Epoch: 1}, {Shard: 1, Epoch: 1}})
		if failover := s.Prerequisite(join, View{}); failover != nil {
			if r := apply(join); r.Refused != FailoverPending {
				t.Errorf("%v: before the failover: %+v", condition, r)
			}
			apply(failover)
		}
		apply(join)
		if s.Assignment(0).Primary != primary || len(s.losses) > 0 {
			t.Errorf("%v: shard 0 is %+v, and the losses are %v", condition, s.Assignment(0), s.losses)
		}
	}
}

// TestPrimaryDropsRestoredReplica verifies that a primary that was only unresponsive must drop a restored replica
// before it can add that member again, which also cancels a failover to it.
func TestPrimaryDropsRestoredReplica(t *testing.T) {
	s, apply := withRestoredReplica(t)
	a, b := s.ByID(id("a")), s.ByID(id("b"))
	late := sealed(s, failoverTo(a, b, false, nil, 2))
	apply(NewUp(a, 0, 3))
	if r := apply(NewReplicaAdd(a, b.incarnationRef(), nil)); r.Refused != IneligibleTarget {
		t.Errorf("adding the replica again: %+v", r)
	}
	if e := s.EarlyFailover(a, b, View{}); e != nil {
		t.Errorf("an early failover is allowed: %v", e)
	}
	drop := NewReplicaDrop(a, IncarnationRef{ID: b.ID}, false)
	drop.GetReplicaDrop().Retained = true
	apply(drop)
	if len(a.InSync) > 0 || !s.hasStaleCopy(a, b) {
		t.Errorf("after the drop: %+v", a)
	}
	apply(NewDown(a, 0, nil, 4))
	if r := apply(late); r.Refused == Accepted {
		t.Error("the dropped replica was promoted as if it were in sync")
	}
}
