package catalog

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// newRoomTest returns a cluster of a, b and c with the given limits. Shard 0 has 40 MiB, on a and b. Shard 1 has 50
// MiB, on b and c.
func newRoomTest(t *testing.T, limitsMiB ...int64) (*State, func(*Entry) Result, *Loads) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	apply(NewMoveCommit(1, apply(NewMoveBegin(1, 1, id("b"))).Move))
	addReplicas(t, s, apply, "ab bc")
	loads := &Loads{}
	for i, limit := range limitsMiB {
		loads.ReportResources(topology.MemberNumber(i+1), Resources{MaxMemory: limit << 20})
	}
	loads.Report(s, id("a"), 1, []ShardLoad{{Load: 40 << 20}})
	loads.Report(s, id("b"), 1, []ShardLoad{{Shard: 1, Load: 50 << 20}})
	return s, apply, loads
}

func TestRoomCheck(t *testing.T) {
	for name, tc := range map[string]struct {
		entry *Entry
		want  string
	}{
		"drain that fits":     {NewDrain(id("c"), 1, false), ""},
		"drain":               {NewDrain(id("a"), 1, false), "c needs 101 of 60"},
		"drains together":     {NewDrain(id("a"), 1, false, id("b")), "c needs 101 of 60"},
		"forced drain":        {NewDrain(id("a"), 1, true), ""},
		"shutdown":            {NewLeaving(id("a"), 1), ""},
		"move that fits":      {NewMoveBegin(1, 2, id("a")), ""},
		"move":                {NewMoveBegin(0, 1, id("c")), "c needs 90 of 60"},
		"split":               {NewSplitBegin(0, 1, 4096, id("c")), "c needs 70 of 60"},
		"split on the holder": {NewSplitBegin(1, 2, 12288, id("b")), "b needs 115 of 110"},
		"split anywhere":      {NewSplitBegin(1, 2, 12288, ""), ""},
	} {
		s, apply, loads := newRoomTest(t, 200, 110, 60)
		got := ""
		if check := s.RoomCheck(tc.entry, loads); check != nil {
			if short := check(); short != nil && errors.Is(short, TargetFull) {
				m := s.find(func(m *Member) bool { return m.Name == short.Node })
				got = fmt.Sprintf("%s needs %d of %d", m.ID[:1], short.Needed>>20, short.Limit>>20)
			}
		}
		if got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
		if begin := tc.entry.GetMoveBegin(); begin != nil && got == "" &&
			(len(begin.GetReplicas()) != 1 || apply(tc.entry).Refused != Accepted) {
			t.Errorf("%s: the entry is incomplete: %v", name, begin)
		}
	}
}

func TestHasRecentLoads(t *testing.T) {
	s, _, _ := newRoomTest(t)
	silent := s.ByID(id("c"))
	v := View{LastHeartbeat: func(m *Member) (HeartbeatInfo, bool) { return HeartbeatInfo{}, m != silent }}
	if s.HasRecentLoads(v) {
		t.Error("the loads count as known although a member has sent none")
	}
	silent.State = topology.Down
	if !s.HasRecentLoads(v) {
		t.Error("the leader waits for the loads of a member that is down")
	}
}

func evacuates(s *State, loads *Loads) bool {
	return slices.ContainsFunc(ComputePlan(s.PlanInput(loads)).Moves(), func(m placement.Move) bool {
		return m.Reason == placement.Evacuate
	})
}

// TestOnlyForcedDrainOverfills verifies that a member with a disk keeps the shards that fit nowhere, unless an operator
// forces the drain.
func TestOnlyForcedDrainOverfills(t *testing.T) {
	s, apply, loads := newRoomTest(t, 200, 60, 60)
	s.shards[0].forget(2)
	s.shards[0].Wanted = topology.MemberSet{}
	for i := range s.members {
		s.members[i].DiskID = 1
	}
	apply(NewLeaving(id("a"), 1))
	if evacuates(s, loads) {
		t.Error("a shutdown overfills a member")
	}
	apply(NewDrain(id("a"), 1, true))
	if !evacuates(s, loads) {
		t.Error("a forced drain does not move the shard")
	}
}

// TestCacheIsRepairedAlthoughFull verifies that a member that evicts keys gets replicas even if it is at its limit.
func TestCacheIsRepairedAlthoughFull(t *testing.T) {
	for _, evicts := range []bool{false, true} {
		s, _, loads := newRoomTest(t, 40, 50, 50)
		s.shards[0].forget(2)
		s.shards[0].Wanted = topology.MemberSet{}
		loads.ReportResources(3, Resources{MaxMemory: 50 << 20, Evicts: evicts})
		c := NewController(0)
		for _, now := range []int64{evictionDelay - 1, evictionDelay} {
			in := s.PlanInput(loads)
			c.updateBudgets(s, View{Now: now, Loads: loads}, in)
			moves, want := ComputePlan(in).Moves(), evicts && now == evictionDelay
			if repaired := len(moves) > 0 && moves[0].Reason == placement.Repair; repaired != want {
				t.Errorf("with eviction %v, the plan after %d ms is %v", evicts, now, moves)
			}
		}
	}
}

func TestStepsWaitForLimitOfStartingMember(t *testing.T) {
	s, _, loads := newRoomTest(t, 100, 100)
	c, b := s.placementCluster(loads), budgeting{}
	markUnmeasured(c, loads)
	if b.trusts(c, maxMeasurementWait-1) || !b.trusts(c, maxMeasurementWait) {
		t.Error("the steps do not wait for the limit, or wait for too long")
	}
	c.Members[0].Avoid = []topology.MemberNumber{2}
	if steps := c.Repair(); len(steps) > 0 {
		t.Errorf("the member with an unknown limit gets %v", steps)
	}
}

func TestUsageListsMissingReplicasSeparately(t *testing.T) {
	s, _, loads := newRoomTest(t, 100, 60, 100)
	s.shards[0].forget(2)
	s.shards[0].Wanted = topology.NewMemberSet(2)
	if got, want := s.PlanInput(loads).Usage().Members[1], (MemberUsage{2, 50 << 20, 40 << 20, 60 << 20}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
