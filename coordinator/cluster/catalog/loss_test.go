package catalog

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// dropRetained removes b from a's in-sync set, while b keeps its data.
func dropRetained(s *State, apply func(*Entry) Result) {
	e := NewReplicaDrop(s.ByID(id("a")), s.ByID(id("b")).incarnationRef(), false)
	e.GetReplicaDrop().Retained = true
	apply(e)
}

// TestStaleReplicaPromotion checks that a stale replica is promoted only when the primary's data is declared lost.
func TestStaleReplicaPromotion(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	addReplicas(t, s, apply, "ab")
	delayed := failoverTo(s.ByID(id("a")), s.ByID(id("b")), false, nil, 1)
	dropRetained(s, apply)
	dropRetained(s, apply)
	apply(NewDown(s.ByID(id("a")), 0, nil, 1))
	if actions := NewController(0).failoverActions(s, View{}); len(actions) > 0 ||
		apply(delayed).Refused != IneligibleTarget {
		t.Fatalf("a stale replica was promoted even though its primary may return: %v", actions)
	}
	restored := New()
	if err := restored.Restore(s.Snapshot()); err != nil {
		t.Fatal(err)
	}
	join := NewJoin(testMember("a", 2, 200), nil, 2)
	if r := apply(join); r.Refused != FailoverPending {
		t.Fatalf("the primary rejoined with empty shards: %+v", r)
	}
	apply(restored.Prerequisite(join, View{}))
	if a := s.Assignment(0); apply(join).Refused != Accepted || a.Primary != 2 ||
		a.Origin.Kind != topology.OriginStaleReplica || len(s.previous) > 0 {
		t.Fatalf("%+v, previous incarnations %v", a, s.previous)
	}
	want := []topology.Loss{{ID: 1, Kind: topology.LossStaleReplica, Node: s.ByID(id("a")).Name, Shards: 2}}
	if err := restored.Restore(s.Snapshot()); err != nil || !slices.Equal(restored.losses, want) {
		t.Errorf("losses %+v, %v", restored.losses, err)
	}
}

func TestStaleReplicaIsReleasedOnceReplaced(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	addReplicas(t, s, apply, "ab")
	dropRetained(s, apply)
	addReplicas(t, s, apply, "ac")
	if s.shards[0].Stale.Len() > 0 {
		t.Error("the stale replica was kept even though the primary is fully replicated")
	}
}

func TestAcknowledgeLossKeepsLaterLosses(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b")
	for incarnation := uint64(2); incarnation <= 3; incarnation++ {
		apply(NewDown(s.ByID(id("a")), 0, nil, 1))
		apply(NewJoin(testMember("a", incarnation, 200+incarnation), nil, 2))
	}
	apply(NewAcknowledgeLoss(1))
	if len(s.losses) != 1 || s.losses[0].ID != 2 {
		t.Errorf("losses %+v", s.losses)
	}
}

// TestRecoveryReportsALossOnce recovers a cluster on a member that rejoins only afterwards. A member without a disk may
// have served the emptied shards in between, so its restart is another loss. The recovery itself counts as one too.
func TestRecoveryReportsALossOnce(t *testing.T) {
	for disk, want := range map[uint64]int{7: 2, 0: 3} {
		s, apply := bootstrapped(t, 2, "a", "b")
		s.ByID(id("b")).DiskID = disk
		if err := s.Recover(id("d"), func(m *Member) bool { return m.ID == id("b") }, &Loads{}, 5); err != nil {
			t.Fatal(err)
		}
		join := rejoinEntry("b", 2, 'b', nil, 6)
		join.GetJoin().Member.DiskId = disk
		if err := apply(join).Err(); err != nil || len(s.losses) != want || s.shards[0].LostAt != s.losses[want-1].At {
			t.Errorf("disk %d: losses %+v, error %v", disk, s.losses, err)
		}
	}
}
