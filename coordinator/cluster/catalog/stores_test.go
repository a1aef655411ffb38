package catalog

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// reportOffset returns the entry that the leader proposes once every member has reported the given durable offset.
func reportOffset(s *State, offset uint64) *Entry {
	return s.DurableOffsetsEntry(View{LastHeartbeat: func(*Member) (HeartbeatInfo, bool) {
		return HeartbeatInfo{DurableOffset: offset}, true
	}})
}

func TestStoreCondition(t *testing.T) {
	const intact, lost, damaged = topology.StoreIntact, topology.StoreLostTail, topology.StoreDamaged
	for _, c := range []struct {
		name                       string
		reported, want             topology.StoreCondition
		diskID, offset, rollbackTo uint64
	}{
		{name: "crashed", diskID: testDiskID, offset: 100, want: intact},
		{name: "rebooted", diskID: testDiskID, offset: 101, reported: lost, want: lost},
		{name: "rolled back", diskID: testDiskID, offset: 100, reported: lost, rollbackTo: 5, want: intact},
		{name: "repaired", diskID: testDiskID, offset: 100, reported: damaged, rollbackTo: 5, want: damaged},
		{name: "older copy", diskID: testDiskID, offset: 99, reported: lost, rollbackTo: 5, want: damaged},
		{name: "other directory", diskID: testDiskID + 1, offset: 100, want: damaged},
		{name: "no journal", want: damaged},
	} {
		m := Member{durableOffset: 100}
		m.DiskID, m.RollbackTo = testDiskID, c.rollbackTo
		join := restartEntry("a", RestartInfo{Condition: c.reported, DurableOffset: c.offset}).GetJoin()
		if join.Member.DiskId = c.diskID; m.StoreCondition(join) != c.want {
			t.Errorf("%s: the store is %v, want %v", c.name, m.StoreCondition(join), c.want)
		}
	}
}

// TestOlderCopyIsReportedOnce verifies that a join replaces the member's durable offset, and that a delayed entry for
// its previous incarnation does not bring the old offset back.
func TestOlderCopyIsReportedOnce(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a", "b")
	s.members[0].DiskID = testDiskID
	offsets := reportOffset(s, 100)
	if r := apply(offsets); r.Err() != nil || r.Changed || reportOffset(s, 100) != nil {
		t.Fatalf("result %+v, next entry %v", r, reportOffset(s, 100))
	}
	if err := s.Restore(s.Snapshot()); err != nil {
		t.Fatal(err)
	}
	for incarnation := uint64(2); incarnation <= 3; incarnation++ {
		join := restartEntry("a", RestartInfo{DurableOffset: 50})
		join.GetJoin().Member.Incarnation, join.GetJoin().Ended = incarnation, incarnation-1
		AddStoredShards(join, []topology.StoredShard{{Epoch: 1}})
		if err := apply(join).Err(); err != nil {
			t.Fatal(err)
		}
		apply(offsets)
		if len(s.losses) != 1 || s.losses[0].Kind != topology.LossDamagedStore {
			t.Fatalf("losses after the join of incarnation %d: %+v", incarnation, s.losses)
		}
	}
}

// TestJoinWithDiscardedLog verifies that an incarnation can replace its Raft ID, and that a delayed duplicate of its
// first join does not bring the old one back.
func TestJoinWithDiscardedLog(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a", "b")
	first, second := NewJoin(*s.ByID(id("b")), nil, 2), NewJoin(*s.ByID(id("b")), nil, 2)
	second.GetJoin().DiscardedRaftId, second.GetJoin().Member.RaftId = s.ByID(id("b")).RaftID, 1234
	if r := apply(second); !r.Changed {
		t.Fatalf("the new Raft ID: %+v", r)
	}
	if r := apply(first); r.Refused != StaleIncarnation || s.ByID(id("b")).RaftID != 1234 {
		t.Errorf("the delayed duplicate: %+v", r)
	}
}
