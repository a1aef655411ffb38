package catalog

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// expectLostBefore checks whether shard 0 is marked as having lost data in its current epoch. The mark must survive a
// snapshot.
func expectLostBefore(t *testing.T, s *State, lost bool) {
	t.Helper()
	restored := New()
	if err := restored.Restore(s.Snapshot()); err != nil {
		t.Fatal(err)
	}
	want := uint64(0)
	if lost {
		want = s.Assignment(0).Epoch
	}
	if got, saved := s.Assignment(0).LostBefore, restored.Assignment(0).LostBefore; got != want || saved != want {
		t.Errorf("LostBefore = %d, and %d after a snapshot; want %d", got, saved, want)
	}
}

// TestLostBeforeAfterRestart verifies that a restart counts as a loss only if it may have lost committed records.
func TestLostBeforeAfterRestart(t *testing.T) {
	for _, c := range []struct {
		name string
		RestartInfo
		stored, lost bool
	}{
		{name: "intact", stored: true},
		{name: "power failure", RestartInfo: lostTail, stored: true, lost: true},
		{name: "repaired", RestartInfo: RestartInfo{Condition: topology.StoreDamaged}, stored: true, lost: true},
		{name: "the shard is not on disk", lost: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, apply := bootstrapped(t, 1, "a", "b")
			s.members[0].DiskID = testDiskID
			apply(NewDown(s.ByID(id("a")), 0, nil, 1))
			join := restartEntry("a", c.RestartInfo)
			if c.stored {
				AddStoredShards(join, []topology.StoredShard{{Epoch: s.Assignment(0).Epoch}})
			}
			if err := apply(join).Err(); err != nil {
				t.Fatal(err)
			}
			expectLostBefore(t, s, c.lost)
			if (len(s.losses) > 0) != c.lost {
				t.Errorf("losses: %+v", s.losses)
			}
		})
	}
}

// TestLostBeforeAfterFailover verifies that a failover counts as a loss only if the replica is stale.
func TestLostBeforeAfterFailover(t *testing.T) {
	for _, stale := range []bool{false, true} {
		s, apply := bootstrapped(t, 1, "a", "b", "c")
		addReplicas(t, s, apply, "ab")
		if stale {
			dropRetained(s, apply)
		}
		apply(NewDown(s.ByID(id("a")), 0, nil, 1))
		apply(s.Prerequisite(NewJoin(testMember("a", 2, 200), nil, 2), View{}))
		if a := s.Assignment(0); a.Primary != 2 {
			t.Fatalf("stale %v: no failover: %+v", stale, a)
		}
		expectLostBefore(t, s, stale)
	}
}

// TestLostBeforeAfterRebuild verifies that only the missing shards count as lost, and that their epochs are later than
// those of the stored shards.
func TestLostBeforeAfterRebuild(t *testing.T) {
	bootstrap := NewBootstrap(id("c"), "the cluster", topology.EvenSlots(2), testMember("a", 1, 'a'), 1)
	s, err := Rebuild(bootstrap, id("d"), 0, []topology.StoredShard{{Shard: 1, Epoch: 40}})
	if err != nil {
		t.Fatal(err)
	}
	expectLostBefore(t, s, true)
	if missing, stored := s.Assignment(0), s.Assignment(1); stored.LostBefore != 0 || missing.Epoch <= stored.Epoch {
		t.Errorf("missing shard %+v, stored shard %+v", missing, stored)
	}
}
