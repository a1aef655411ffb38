package catalog

import (
	"errors"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// withAllDown returns a catalog without a recovery point in which a has all shards, b is its replica, and all members
// are down.
func withAllDown(t *testing.T) (*State, func(*Entry) Result, *silentLeader) {
	s, apply := withRecoveryPoint(t, "")
	s.voidRecoveryPoint()
	return s, apply, newSilentLeader(t, s)
}

// joinOfA returns the join entry of a, which lists all shards.
func joinOfA(s *State, condition topology.StoreCondition) *Entry {
	e := restartEntry("a", RestartInfo{Condition: condition})
	var stored []topology.StoredShard
	for i := range s.shards {
		stored = append(stored, topology.StoredShard{Shard: i, Epoch: s.shards[i].Epoch})
	}
	AddStoredShards(e, stored)
	return e
}

// joinOfB returns the join entry of b, which lists the replica of a.
func joinOfB(condition topology.StoreCondition) *Entry {
	return restartEntry("b", RestartInfo{Condition: condition, ReplicaLogs: replicaOfA.ReplicaLogs})
}

func TestPrimaryWaitsOnlyForBetterStore(t *testing.T) {
	conditions := []topology.StoreCondition{topology.StoreIntact, topology.StoreLostTail, topology.StoreDamaged}
	for _, primary := range conditions {
		for _, replica := range conditions {
			s, apply, l := withAllDown(t)
			join, wait := joinOfA(s, primary), primary.String()+" b"
			if primary == topology.StoreIntact {
				wait = "pass"
			}
			l.expect(join, wait)
			l.expect(joinOfB(replica), "pass")
			if replica >= primary {
				wait = "pass"
			}
			l.expect(join, wait)
			if r := apply(join); (r.Refused == FailoverPending) != (replica < primary) {
				t.Errorf("a primary that is %v and a replica that is %v: %+v", primary, replica, r)
			}
		}
	}
}

func TestPrimaryDoesNotWaitForNodeWithoutItsReplica(t *testing.T) {
	s, _, l := withAllDown(t)
	l.expect(restartEntry("b", RestartInfo{}), "pass")
	l.expect(joinOfA(s, topology.StoreDamaged), "pass")
}

// A damaged store yields to a replica that has only lost its tail, but not to one that may have missed more.
func TestDamagedPrimaryYieldsToLostTail(t *testing.T) {
	for _, c := range []struct {
		primary, replica          topology.StoreCondition
		dropped, restarts, yields bool
	}{
		{primary: topology.StoreDamaged, replica: topology.StoreLostTail, yields: true},
		{primary: topology.StoreDamaged, replica: topology.StoreLostTail, restarts: true, yields: true},
		{primary: topology.StoreDamaged, replica: topology.StoreLostTail, dropped: true},
		{primary: topology.StoreDamaged, replica: topology.StoreDamaged},
		{primary: topology.StoreLostTail, replica: topology.StoreLostTail},
	} {
		s, apply, _ := withAllDown(t)
		if c.dropped {
			drop := NewReplicaDrop(s.ByID(id("a")), s.ByID(id("b")).incarnationRef(), false)
			drop.GetReplicaDrop().Retained = true
			apply(drop)
		}
		join, replica := joinOfA(s, c.primary), joinOfB(c.replica)
		replica.GetJoin().Copies = join.GetJoin().GetStoredShards()
		if err := errors.Join(apply(replica).Err(), s.Restore(s.Snapshot())); err != nil {
			t.Fatal(err)
		}
		if again := joinOfB(topology.StoreIntact); c.restarts {
			again.GetJoin().Member.Incarnation, again.GetJoin().Ended = 3, 2
			again.GetJoin().Copies = replica.GetJoin().GetCopies()
			if err := apply(again).Err(); err != nil {
				t.Fatal(err)
			}
		}
		if failover := s.Prerequisite(join, View{}); (failover != nil) != c.yields ||
			(apply(join).Refused == FailoverPending) != c.yields {
			t.Errorf("%+v: the prerequisite is %v", c, failover)
		}
	}
}

func TestOnlyLostTailStopsWaiting(t *testing.T) {
	for condition, want := range map[topology.StoreCondition]string{
		topology.StoreLostTail: "pass", topology.StoreDamaged: "damaged b",
	} {
		s, apply, l := withAllDown(t)
		join := joinOfA(s, condition)
		for ; l.view.Now < 1000*s.replaceAfterSeconds(); l.view.Now += 1000 {
			l.expect(join, condition.String()+" b")
		}
		l.expect(join, want)
		if r := apply(join); (r.Refused == Accepted) != (want == "pass") {
			t.Errorf("%v: %+v", condition, r)
		}
	}
}

func TestResume(t *testing.T) {
	s, apply, l := withAllDown(t)
	a := s.ByID(id("a"))
	a.DiskID = 0
	join := NewJoin(testMember("a", 2, 'a'), nil, 2)
	if l.waiting.Resume(s, a.Name, 0) != nil {
		t.Error("a node that is not waiting was resumed")
	}
	l.expect(join, "empty b")
	if l.waiting.Resume(s, a.Name, 0) == nil {
		t.Error("the waiting node was not resumed")
	}
	// The permission does not pass to a later process, which may have another directory.
	l.expect(NewJoin(testMember("a", 3, 'a'), nil, 2), "empty b")
	l.expect(join, "empty b")
	l.waiting.Resume(s, a.Name, 0)
	l.expect(join, "pass")
	if r := apply(join); r.Refused != Accepted || len(s.losses) != 1 {
		t.Errorf("got %+v and the losses %+v", r, s.losses)
	}
}

// A replica that has only some of a primary's shards receives those, and is waited for while it is down.
func TestPrimaryYieldsSomeShards(t *testing.T) {
	s, apply, l := withAllDown(t)
	s.shards[1].Primary = 1
	s.shards[1].clearSet()
	join := joinOfA(s, topology.StoreDamaged)
	l.expect(join, "damaged b")
	if err := errors.Join(apply(joinOfB(topology.StoreIntact)).Err(), apply(join).Err()); err != nil {
		t.Fatal(err)
	}
	if s.Assignment(0).Primary != 2 || s.Assignment(1).Primary != 1 {
		t.Errorf("the shards are %+v and %+v", s.Assignment(0), s.Assignment(1))
	}
}

// A promoted node that returns with a replica of an earlier log cannot complete the promotion.
func TestCopyOfEarlierLogIsStale(t *testing.T) {
	s, apply := withRestoredReplica(t)
	s.shards[0].Epoch++ // The primary has restarted since the copy was made.
	apply(failoverTo(s.ByID(id("a")), s.ByID(id("b")), false, nil, 3))
	join := NewJoin(testMember("b", 3, 'b'), nil, 4)
	join.GetJoin().Member.DiskId, join.GetJoin().Ended = testDiskID, 2
	RestartInfo{Condition: topology.StoreDamaged, Copies: []topology.StoredShard{{Epoch: 1}}}.AddTo(join)
	if r := apply(join); !r.Changed || s.Assignment(0).Origin.Kind != topology.OriginStaleReplica {
		t.Errorf("the result is %+v, and shard 0 is %+v", r, s.Assignment(0))
	}
}
