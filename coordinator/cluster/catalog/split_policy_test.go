package catalog

import (
	"fmt"
	"testing"

	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// policyTest runs a controller's split policy on a cluster whose only shard is on member a.
type policyTest struct {
	s          *State
	apply      func(*Entry) Result
	controller *Controller
	load       ShardLoad
	maxMemory  int64
	now        int64
}

func newPolicyTest(t *testing.T, load ShardLoad, members ...string) *policyTest {
	s, apply := bootstrapped(t, 1, members...)
	apply(NewSettings("replication-factor", "1"))
	return &policyTest{s: s, apply: apply, controller: NewController(0), load: load}
}

// next waits up to 20 simulated minutes for a split, begins it, and describes it. It returns "" if there is none.
func (p *policyTest) next() string {
	var loads Loads
	p.load.Epoch = 1
	loads.Report(p.s, id("a"), 1, []ShardLoad{p.load})
	loads.ReportResources(1, Resources{MaxMemory: p.maxMemory})
	for began := p.now; p.now-began < 2*shrunkSettleTime; p.now += 1000 {
		v := View{Now: p.now, Loads: &loads}
		p.controller.observe(p.s, v)
		p.controller.splits.observe(p.s, v.Now)
		in := p.s.planInput(&loads, p.controller.proposedMoves, &p.controller.moves)
		if actions := p.controller.beginSplit(p.s, v, ComputePlan(in)); len(actions) > 0 {
			p.apply(actions[0].(Propose).Entry)
			a := p.s.Assignment(0)
			return fmt.Sprintf("%ds: %d to %d, %v",
				(p.now-began)/1000, a.SplitAt, a.MoveTarget, placement.Reason(a.MoveReason))
		}
	}
	return ""
}

func TestSplitPolicy(t *testing.T) {
	large := ShardLoad{Load: 2048 << 20, DataMedian: 7}
	b, c := testMember("b", 1, 'b'), testMember("c", 1, 'c')
	joinB, joinC := NewJoin(b, nil, 1), NewJoin(c, nil, 1)
	for name, test := range map[string]struct {
		load      ShardLoad
		entries   []*Entry
		maxMemory int64
		want      string
	}{
		"small and idle": {load: ShardLoad{Load: 2047 << 20, DataMedian: 7, OpsMedian: 9}},
		"large":          {load: large, want: "10s: 7 to 1, shard_size"},
		"hot":            {load: ShardLoad{Hot: true, OpsPerSec: 100, OpsMedian: 9}, want: "30s: 9 to 1, shard_load"},
		"nearly idle":    {load: ShardLoad{Hot: true, OpsPerSec: 99, OpsMedian: 9}},
		"one heavy slot": {load: ShardLoad{Load: 9000 << 20, Hot: true, OpsPerSec: 100}},
		"higher limit":   {load: large, entries: []*Entry{NewSettings("auto-split-size", "3000000000")}},
		"no memory":      {load: large, maxMemory: 3000000000},
		"off":            {load: large, entries: []*Entry{NewSettings("auto-split", "no")}},
		"paused":         {load: large, entries: []*Entry{NewBalance(true)}},
		"join":           {entries: []*Entry{joinB}, want: "10s: 8192 to 2, slot_count"},
		"node down":      {entries: []*Entry{joinB, joinC, NewDown(&c, 0, nil, 1)}},
		"restart":        {entries: []*Entry{joinB, joinC, NewGracefulRestart(&c, false, 1)}},
		"drain":          {entries: []*Entry{joinB, joinC, NewLeaving(c.ID, 1)}},
		"node has left": {
			entries: []*Entry{joinB, joinC, NewLeaving(c.ID, 1), NewLeft(c.ID)}, want: "600s: 8192 to 2, slot_count",
		},
	} {
		p := newPolicyTest(t, test.load, "a")
		p.maxMemory = test.maxMemory
		for _, e := range test.entries {
			p.apply(e)
		}
		if got := p.next(); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestAbortedSplitsBackOff(t *testing.T) {
	p := newPolicyTest(t, ShardLoad{}, "a", "b")
	for _, seconds := range []int{10, 5, 10, 20, 40, 80, 160, 300, 300} {
		if got := p.next(); got != fmt.Sprint(seconds, "s: 8192 to 2, slot_count") {
			t.Fatalf("got %q, want a split after %d s", got, seconds)
		}
		p.apply(NewMoveAbort(0, p.s.Assignment(0).MoveID))
	}
}

func TestReportFromBeforeSplitIsIgnored(t *testing.T) {
	p := newPolicyTest(t, ShardLoad{Load: 4000 << 20, DataMedian: 7}, "a")
	p.apply(NewMoveCommit(0, p.apply(NewSplitBegin(0, 1, 100, id("a"))).Move))
	if got := p.next(); got != "" {
		t.Error(got)
	}
}
