package cluster

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// bootstrapWithPlanner starts a cluster of one node, which calls before ahead of each plan that it computes.
func bootstrapWithPlanner(t *testing.T, before func()) (*group, *node) {
	g := newGroup(t)
	o := g.options()
	o.Join, o.Expect = []string{gossipAddr(o)}, 1
	o.computePlan = func(in *catalog.PlanInput) *catalog.Plan {
		before()
		return catalog.ComputePlan(in)
	}
	return g, g.start(o)
}

// waitRenewals waits until the node's lease has been extended the given number of times.
func (g *group) waitRenewals(n *node, count int) {
	g.t.Helper()
	for range count {
		until := n.lease()
		g.wait("a longer lease for "+n.opts.Name, func() bool { return n.lease() > until })
	}
}

// waitMove requests rebalances until the first move has begun.
func (g *group) waitMove(leader *node) {
	g.t.Helper()
	g.wait("a move", func() bool {
		_, _ = leader.Rebalance(testContext(g.t)) // It fails while there is no plan.
		for _, a := range leader.Topology().Assignments {
			if a.MoveTarget != 0 {
				return true
			}
		}
		return false
	})
}

func TestLeasesAreGrantedWhilePlanIsBlocked(t *testing.T) {
	t.Parallel()
	var blocked atomic.Bool
	released := make(chan struct{})
	release := sync.OnceFunc(func() { close(released) })
	defer release()
	g, leader := bootstrapWithPlanner(t, func() {
		blocked.Store(true)
		<-released
	})
	g.wait("the first plan to begin", blocked.Load)
	follower := g.start(g.joiner())
	g.waitRenewals(leader, 3)

	// Reports need a plan too. They must neither hang nor claim that the cluster is balanced.
	if r, complete := leader.Report(testContext(t)); complete || len(r.Heartbeats) != 2 {
		t.Errorf("complete = %v, report %+v", complete, r)
	}
	if _, err := follower.Rebalance(testContext(t)); !errors.Is(err, errNoPlan) {
		t.Errorf("Rebalance returned %v", err)
	}
	g.waitRenewals(follower, 3)

	release() // The blocked plan lacks the follower, so the leader must plan again.
	g.waitMove(leader)
}

func TestUnchangedClusterIsNotPlannedAgain(t *testing.T) {
	t.Parallel()
	var plans atomic.Int64
	g, n := bootstrapWithPlanner(t, func() { plans.Add(1) })
	g.wait("the first plan", func() bool { return plans.Load() > 0 })
	for range 6 {
		g.waitRenewals(n, 1)
		n.Report(testContext(t))
	}
	if got := plans.Load(); got != 1 {
		t.Fatalf("%d plans were computed", got)
	}
	if err := n.SetSettings(testContext(t), "rebalance-min-ops", "5"); err != nil {
		t.Fatal(err)
	}
	g.wait("a plan for the new setting", func() bool { return plans.Load() == 2 })
}

func TestPlannerSurvivesPanics(t *testing.T) {
	t.Parallel()
	const panics = 12 // more than Proto.Actor's default strategy tolerates
	var calls atomic.Int64
	g, leader := bootstrapWithPlanner(t, func() {
		if calls.Add(1) <= panics {
			panic("planning has failed")
		}
	})
	g.start(g.joiner())
	g.waitMove(leader)
}
