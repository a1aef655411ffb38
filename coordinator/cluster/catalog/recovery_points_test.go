package catalog

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// TestConsecutiveFailovers verifies that only a node that replicated both the failed primary and its successor can be
// promoted again without data loss.
func TestConsecutiveFailovers(t *testing.T) {
	for _, dropped := range []bool{false, true} {
		s, apply := bootstrapped(t, 2, "a", "b", "c", "d")
		addReplicas(t, s, apply, "ac ab bd bc")
		a, b, c := s.ByID(id("a")), s.ByID(id("b")), s.ByID(id("c"))
		if promoted, _ := firstCandidate(s, a); promoted != b {
			t.Fatalf("the promotion candidate is member %d", promoted.Number)
		}
		apply(failoverTo(a, b, true, nil, 1))
		if dropped {
			apply(NewReplicaDrop(b, c.incarnationRef(), false))
			apply(NewReplicaAdd(b, c.incarnationRef(), nil))
		}
		if promoted, complete := firstCandidate(s, b); complete == dropped || complete && promoted != c {
			t.Fatalf("dropped %v: the next candidate is member %d, complete = %v", dropped, promoted.Number, complete)
		}
		apply(failoverTo(b, c, true, nil, 2))
		if (s.Assignment(0).LostAt != 0) != dropped {
			t.Errorf("dropped %v: %+v", dropped, s.Assignment(0))
		}
	}
}

// withRecoveryPoint returns a three-member catalog with a recovery point. up lists the members that are up, one letter
// each; the others are down.
func withRecoveryPoint(t *testing.T, up string) (*State, func(*Entry) Result) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	addReplicas(t, s, apply, "ab")
	point := s.LastRecoveryPoint()
	point.Positions, point.Epoch = []LogPosition{{1, 100}, {2, 200}, {3, 300}}, s.epoch
	if first, twice := apply(NewRecoveryPoint(point)), apply(NewRecoveryPoint(point)); first.Err() != nil ||
		first.Changed ||
		twice.Refused != StaleEpoch {
		t.Fatal(first, twice)
	}
	for i := range s.members {
		s.members[i].DiskID = testDiskID
		if point := &s.members[i]; !strings.Contains(up, point.ID[:1]) {
			apply(NewDown(point, 0, nil, 1))
		}
	}
	return s, apply
}

// testDiskID is the DiskID in a restartEntry.
const testDiskID = 7

var lostTail = RestartInfo{Condition: topology.StoreLostTail}

func restartEntry(letter string, r RestartInfo) *Entry {
	e := NewJoin(testMember(letter, 2, uint64(letter[0])), nil, 2)
	e.GetJoin().Member.DiskId = testDiskID
	r.AddTo(e)
	return e
}

// TestWhenLogsAreRolledBack verifies that logs are rolled back only if some log may have lost its tail and no member
// can still be running.
func TestWhenLogsAreRolledBack(t *testing.T) {
	for _, c := range []struct {
		name, up, responsive string
		RestartInfo
		moved, restarted, rollsBack, waits bool
	}{
		{name: "all nodes lost power", RestartInfo: lostTail, rollsBack: true},
		{name: "all nodes were killed", waits: true},
		{name: "the store was repaired", RestartInfo: RestartInfo{Condition: topology.StoreDamaged}, waits: true},
		{name: "another node is still running", up: "c", responsive: "c", RestartInfo: lostTail},
		{name: "another node is unresponsive", up: "c", RestartInfo: lostTail, waits: true},
		{name: "a shard has moved", RestartInfo: lostTail, moved: true, rollsBack: true},
		{name: "a member has restarted", RestartInfo: lostTail, moved: true, restarted: true},
	} {
		s, _ := withRecoveryPoint(t, c.up)
		if c.moved {
			s.shards[0].Epoch++
		}
		if c.restarted {
			s.members[0].IncarnationID = s.nextIncarnationID()
		}
		e, v := restartEntry("b", c.RestartInfo), View{LastHeartbeat: func(m *Member) (HeartbeatInfo, bool) {
			return HeartbeatInfo{}, m.ID[:1] == c.responsive
		}}
		prerequisite, wait := new(WaitingJoins).Screen(s, e, v)
		if rollsBack := prerequisite.GetRollback() != nil; rollsBack != c.rollsBack ||
			!rollsBack && (wait != nil) != c.waits {
			t.Errorf("%s: rollback = %v, wait = %+v", c.name, rollsBack, wait)
		}
	}
}

// TestRollbackRefusesLaterData verifies that after a rollback, no member can join, come up or fail over with data
// beyond the recovery point.
func TestRollbackRefusesLaterData(t *testing.T) {
	s, apply := withRecoveryPoint(t, "")
	apply(s.newRollback())
	r := apply(restartEntry("b", RestartInfo{ReplicaLogs: []LogPosition{{1, 150}, {3, 50}}}))
	want := []LogPosition{{OwnLog, 200}, {1, 100}}
	if r.Refused != RollbackRequired || !slices.Equal(r.Limits, want) {
		t.Errorf("got %+v, want RollbackRequired with the limits %v", r, want)
	}
	if r := apply(NewUp(s.ByID(id("c")), 0, 2)); r.Refused != RollbackRequired || !s.Superseded(id("c"), 1) {
		t.Errorf("a paused incarnation was allowed back: %+v", r)
	}
	if err := apply(
		restartEntry("b",
			RestartInfo{RolledBackTo: 200, ReplicaLogs: []LogPosition{{1, 100}, {3, 50}}})).Err(); err != nil {
		t.Fatal(err)
	}
	if err := s.Restore(s.Snapshot()); err != nil || len(s.ByID(id("c")).InSync) > 0 ||
		len(NewController(0).failoverActions(s, View{})) > 0 {
		t.Fatal("an out-of-sync replica was recorded, or a failover started at once: ", err)
	}
	remove, _ := s.NewRemove(id("a"), nil, 3)
	apply(s.Prerequisite(remove, View{}))
	if a := s.Assignment(0); a.Primary != 2 || a.LostAt != 0 || s.rollbackPosition(1) != 100 {
		t.Errorf("after the failover: assignment %+v, previous incarnations %+v", a, s.previous)
	}
}

// TestRollbackUndoesSwitchover verifies that a shard returns to the member whose log held it at the point, even if the
// catalog has been restored from a snapshot.
func TestRollbackUndoesSwitchover(t *testing.T) {
	s, apply := withRecoveryPoint(t, "abc")
	stored := topology.StoredShard{Epoch: s.Assignment(0).Epoch}
	apply(NewSwitchover(s.ByID(id("a")), s.ByID(id("b")).incarnationRef(), []topology.StoredShard{stored}, 100, false))
	for i := range s.members {
		apply(NewDown(&s.members[i], 0, nil, 1))
	}
	if err := s.Restore(s.Snapshot()); err != nil {
		t.Fatal(err)
	}
	rollback, _ := screenAlone(s, restartEntry("b", lostTail))
	apply(rollback)
	if a := s.Assignment(0); a.Primary != 1 || a.Epoch != stored.Epoch+2 || !a.Matches(stored) {
		t.Errorf("after the rollback: %+v", a)
	}
}

// TestRollbackKeepsFailover verifies that a recovery point outlasts a failover, but only if the promoted replica is
// known to have synced it.
func TestRollbackKeepsFailover(t *testing.T) {
	const failedAt = testCut - 1
	for _, synced := range []bool{false, true} {
		s, apply := withRecoveryPoint(t, "abc")
		a, b, point := s.ByID(id("a")), s.ByID(id("b")), s.LastRecoveryPoint()
		point.Positions = []LogPosition{{1, failedAt}, {2, 200}, {3, 300}}
		if !synced {
			apply(NewReplicaDrop(a, b.incarnationRef(), false))
		}
		apply(NewRecoveryPoint(point))
		if !synced {
			addReplicas(t, s, apply, "ab")
		}
		apply(failoverTo(a, b, true, nil, 1))
		apply(NewDown(s.ByID(id("b")), 0, nil, 1))
		apply(NewDown(s.ByID(id("c")), 0, nil, 1))
		if err := s.Restore(s.Snapshot()); err != nil {
			t.Fatal(err)
		}
		if _, waits := screenAlone(s, restartEntry("a", lostTail)); waits != synced {
			t.Errorf("synced %v: the failed member waits = %v", synced, waits)
		}
		join := restartEntry("b", lostTail)
		rollback, _ := screenAlone(s, join)
		if (rollback != nil) != synced {
			t.Fatalf("synced %v: the join's prerequisite is %v", synced, rollback)
		}
		if !synced {
			continue
		}
		apply(rollback)
		if a := s.Assignment(0); a.Primary != 2 || a.Origin.Cut != failedAt || a.InSync.Len() != 1 {
			t.Errorf("after the rollback: %+v", a)
		}
		if r, want := apply(join), []LogPosition{{OwnLog, 200}, {1, failedAt}}; !slices.Equal(r.Limits, want) {
			t.Errorf("got %+v, want the limits %v", r, want)
		}
	}
}

// TestRecoveryPointKnowsItsReplicas verifies that a point is refused if a replica has joined an in-sync set while it
// was being taken, but not if one has left.
func TestRecoveryPointKnowsItsReplicas(t *testing.T) {
	s, apply := withRecoveryPoint(t, "abc")
	point := s.LastRecoveryPoint()
	apply(NewReplicaDrop(s.ByID(id("a")), s.ByID(id("b")).incarnationRef(), false))
	if r := apply(NewRecoveryPoint(point)); r.Refused != Accepted {
		t.Errorf("after a replica has left: %+v", r)
	}
	point = s.LastRecoveryPoint()
	addReplicas(t, s, apply, "ac")
	if r := apply(NewRecoveryPoint(point)); r.Refused != StaleEpoch {
		t.Errorf("after a replica has joined: %+v", r)
	}
}

// TestRollbackUndoesFullSync verifies that after a rollback, the restored replica of a primary that does not return is
// the one that had its shards at the recovery point, in whichever order the replicas restart.
func TestRollbackUndoesFullSync(t *testing.T) {
	for _, order := range []string{"bc", "cb"} {
		s, apply := withRecoveryPoint(t, "abc")
		addReplicas(t, s, apply, "ac")
		for _, letter := range "abc" {
			apply(NewDown(s.ByID(id(string(letter))), 0, nil, 1))
		}
		apply(s.newRollback())
		for _, letter := range order {
			position := s.ByID(id(string(letter))).RollbackTo
			info := lostTail
			info.RolledBackTo, info.ReplicaLogs = position, []LogPosition{{1, 100}}
			if err := apply(restartEntry(string(letter), info)).Err(); err != nil {
				t.Fatal(err)
			}
		}
		if a, b := s.ByID(id("a")), s.ByID(id("b")); len(a.InSync) != 1 || !a.HasRestoredReplica(&b.Member) ||
			len(s.missingShards(a, b)) > 0 {
			t.Errorf("order %s: the in-sync set is %v, and shard 0 is %+v", order, a.InSync, s.Assignment(0))
		}
	}
}

// TestNewNodeAwaitsRollback verifies that a new data node cannot join a cluster that may have to roll back.
func TestNewNodeAwaitsRollback(t *testing.T) {
	s, apply := withRecoveryPoint(t, "")
	join := restartEntry("d", lostTail)
	if _, waits := screenAlone(s, join); !waits {
		t.Error("the node does not wait before the rollback")
	}
	apply(s.newRollback())
	if _, waits := screenAlone(s, join); waits {
		t.Error("the node waits after the rollback")
	}
}
