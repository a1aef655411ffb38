package catalog

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// testCut is the position that replicas report unless a test chooses another.
const testCut = 100

// sealed does the leader's part for an entry that needs a seal and has no reports: all in-sync replicas report.
func sealed(s *State, e *Entry) *Entry {
	m := s.ByID(string(e.GetFailover().GetPrimary().GetId()))
	if m == nil || !NeedsSeal(e) || len(e.GetFailover().GetReporters()) > 0 {
		return e
	}
	var reporters []topology.IncarnationID
	for _, replica := range m.InSync {
		reporters = append(reporters, s.ByNumber(replica.Member).IncarnationID)
	}
	return WithReports(e, m.LogVersion, testCut, reporters)
}

// TestCutSurvivesInterruptedPromotion restarts a promoted node that has yet to open its new shard. Its next incarnation
// must cut the replicated log at the same position.
func TestCutSurvivesInterruptedPromotion(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a", "b")
	addReplicas(t, s, apply, "ab")
	apply(failoverTo(s.ByID(id("a")), s.ByID(id("b")), true, nil, 1))
	join := rejoinEntry("b", 2, 'b', nil, 2)
	RestartInfo{Copies: []topology.StoredShard{{Epoch: 1}}}.AddTo(join)
	if err := apply(join).Err(); err != nil {
		t.Fatal(err)
	}
	if err := s.Restore(s.Snapshot()); err != nil || s.Assignment(0).Origin.Cut != testCut {
		t.Fatalf("%+v, %v", s.Assignment(0), err)
	}
	join = rejoinEntry("b", 3, 'b', nil, 3)
	AddStoredShards(join, []topology.StoredShard{{Epoch: s.Assignment(0).Epoch}})
	if err := apply(join).Err(); err != nil || s.Assignment(0).Origin.Cut != 0 {
		t.Errorf("after the shard was opened: %+v, %v", s.Assignment(0), err)
	}
}

// TestInheritedReplicasHaveReported verifies that a replica stays in the set at a failover only if it cuts the log at
// the same position as the new primary.
func TestInheritedReplicasHaveReported(t *testing.T) {
	const b, c, d = 2, 3, 4 // both member numbers and incarnation IDs
	for name, tc := range map[string]struct {
		cut       uint64
		reporters []topology.IncarnationID // nil for a promotion of last resort
		want      topology.MemberSet
	}{
		"all report":        {7, []topology.IncarnationID{b, c, d}, topology.MemberSet{c, d}},
		"one is silent":     {7, []topology.IncarnationID{d, b}, topology.MemberSet{d}},
		"one has no record": {0, []topology.IncarnationID{b, c, d}, topology.MemberSet{}},
		"last resort":       {},
	} {
		s, apply := bootstrapped(t, 1, "a", "b", "c", "d")
		addReplicas(t, s, apply, "ab ac ad bc bd")
		a := s.ByID(id("a"))
		e := WithReports(failoverTo(a, s.ByID(id("b")), true, nil, 1), a.LogVersion, tc.cut, tc.reporters)
		if tc.reporters == nil {
			e = AsLastResort(e)
		}
		err := apply(e).Err()
		if got := s.Assignment(0); err != nil || got.Origin.Cut != tc.cut || got.Inherited != tc.want {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

// TestRemoveSealsUnresponsiveReplica verifies that a removal does not empty shards while an in-sync replica is up.
func TestRemoveSealsUnresponsiveReplica(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a", "b")
	addReplicas(t, s, apply, "ab")
	apply(NewDown(s.ByID(id("a")), 0, nil, 1))
	remove, _ := s.NewRemove(id("a"), nil, 2)
	noHeartbeats := View{LastHeartbeat: func(*Member) (HeartbeatInfo, bool) { return HeartbeatInfo{}, false }}
	if e := s.Prerequisite(remove, noHeartbeats); !NeedsSeal(e) {
		t.Errorf("the prerequisite is %v", e)
	}
}
