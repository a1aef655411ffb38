package catalog

import (
	"fmt"
	"testing"
)

// decideWithPlan is Controller.Decide with a planner that takes no time.
func decideWithPlan(c *Controller, s *State, v View) []Action {
	actions := c.Decide(s, v)
	if in := c.PlanRequest(); in != nil {
		c.SetPlan(ComputePlan(in), v.Now)
		actions = append(actions, c.Decide(s, v)...)
	}
	return actions
}

// decideMoves is like decideWithPlan, but only begins moves and splits.
func decideMoves(c *Controller, s *State, v View) []Action {
	c.SetPlan(ComputePlan(s.PlanInput(v.Loads)), v.Now)
	return c.followPlan(s, v, s.planInput(v.Loads, c.proposedMoves, &c.moves))
}

// decide runs the controller without a planner, and returns its actions and its request for a plan.
func (b *balanceTest) decide(now int64) (string, *PlanInput) {
	actions := b.controller.Decide(b.s, View{Now: now, Raft: b.raft, Loads: &b.loads})
	return formatActions(b.s, actions), b.controller.PlanRequest()
}

// reportShard2 reports 500 MiB and 5,000 commands per second for each shard, after change has modified shard 2.
func (b *balanceTest) reportShard2(change func(*ShardLoad)) {
	for i := range b.s.Shards() {
		a := b.s.Assignment(i)
		first, _ := b.s.Slots().Range(i)
		load := ShardLoad{Shard: i, Epoch: a.Epoch, Load: 500 << 20, OpsPerSec: 5000, DataMedian: first + 7}
		if i == 2 {
			change(&load)
		}
		b.loads.Report(b.s, b.s.ByNumber(a.Primary).ID, 1, []ShardLoad{load})
	}
}

func TestOnlyChangesArePlanned(t *testing.T) {
	for name, test := range map[string]struct {
		entry   *Entry
		load    func(*ShardLoad)
		planned bool
	}{
		"nothing":              {},
		"unrelated setting":    {entry: NewSettings("timeout", "5")},
		"script":               {entry: NewScriptLoad([]byte("return 1"))},
		"slightly more data":   {load: func(l *ShardLoad) { l.Load = 509 << 20 }},
		"slightly fewer calls": {load: func(l *ShardLoad) { l.OpsPerSec = 4600 }},
		"another sample":       {load: func(l *ShardLoad) { l.DataMedian++; l.OpsMedian = l.DataMedian }},
		"more data":            {load: func(l *ShardLoad) { l.Load = 520 << 20 }, planned: true},
		"fewer calls":          {load: func(l *ShardLoad) { l.OpsPerSec = 4000 }, planned: true},
		"hot":                  {load: func(l *ShardLoad) { l.Hot = true }, planned: true},
		"no median":            {load: func(l *ShardLoad) { l.DataMedian = 0 }, planned: true},
		"join":                 {entry: NewJoin(testMember("c", 1, 'c'), nil, 1), planned: true},
		"drain":                {entry: NewLeaving(id("b"), 1), planned: true},
		"move":                 {entry: NewMoveBegin(2, 1, id("b")), planned: true},
		"rebalance-min-ops":    {entry: NewSettings("rebalance-min-ops", "5"), planned: true},
		"auto-split":           {entry: NewSettings("auto-split", "no"), planned: true},
		"auto-split-size":      {entry: NewSettings("auto-split-size", "1048576"), planned: true},
	} {
		r := newBalanceTest(t)
		r.reportShard2(func(*ShardLoad) {})
		r.expectActions(0, "")
		if test.entry != nil {
			r.apply(test.entry)
		}
		if test.load != nil {
			r.reportShard2(test.load)
		}
		if _, request := r.decide(10 * loadMoveInterval); (request != nil) != test.planned {
			t.Errorf("%s: requested a plan = %v, want %v", name, request != nil, test.planned)
		}
	}
}

// TestGradualGrowthIsPlanned verifies that loads are compared with the plan's input, and not with the previous report.
func TestGradualGrowthIsPlanned(t *testing.T) {
	r := newBalanceTest(t)
	r.report(500, 500, 500, 500)
	r.expectActions(0, "")
	for step := range int64(20) {
		r.report(500, 500, 500, 500+step)
		if _, request := r.decide(step * replanInterval); request != nil {
			return
		}
	}
	t.Error("no plan was requested")
}

func TestOutdatedPlanIsDiscarded(t *testing.T) {
	r := newBalanceTest(t)
	r.apply(NewLeaving(id("b"), 1))
	_, draining := r.decide(settleTime)
	r.apply(NewStay(id("b"), 1))
	r.controller.SetPlan(ComputePlan(draining), 2*settleTime)
	if actions, request := r.decide(2 * settleTime); actions != "" || request == nil {
		t.Errorf("after the drain was cancelled: actions %q, request %v", actions, request)
	}
}

// TestChangingLoadsDoNotStarveDrain lets the loads change materially while every plan is being computed.
func TestChangingLoadsDoNotStarveDrain(t *testing.T) {
	r := newBalanceTest(t)
	r.apply(NewLeaving(id("b"), 1))
	r.report(100, 100, 100, 100)
	_, request := r.decide(0)
	r.report(200, 200, 200, 200)
	r.controller.SetPlan(ComputePlan(request), settleTime)
	const want = "move shard 0 at epoch 2 from member 2 to member 1: evacuate; " +
		"move shard 1 at epoch 2 from member 2 to member 1: evacuate"
	if actions, _ := r.decide(settleTime); actions != want {
		t.Errorf("got %q, want %q", actions, want)
	}
}

const hotSplit = "split shard 2 at slot %d from member 1 to member 1: shard_load"

func TestSplitUsesLatestMedian(t *testing.T) {
	r := newBalanceTest(t)
	first, _ := r.s.Slots().Range(2)
	r.reportShard2(func(l *ShardLoad) { l.Hot, l.OpsMedian = true, first+5 })
	r.expectActions(0, "")
	r.reportShard2(func(l *ShardLoad) { l.Hot, l.OpsMedian = true, first+6 })
	r.expectActions(opsImbalanceTime, fmt.Sprintf(hotSplit, first+6))
}

// TestRebalanceAppliesToNextPlan requests a rebalance before the controller has seen the split in a plan.
func TestRebalanceAppliesToNextPlan(t *testing.T) {
	r := newBalanceTest(t)
	first, _ := r.s.Slots().Range(2)
	r.reportShard2(func(*ShardLoad) {})
	r.expectActions(settleTime, "")
	r.reportShard2(func(l *ShardLoad) { l.Hot, l.OpsMedian = true, first+6 })
	r.controller.Rebalance(settleTime + 1)
	r.expectActions(settleTime+1, fmt.Sprintf(hotSplit, first+6))
}
