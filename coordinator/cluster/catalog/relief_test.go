package catalog

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/slownode"
)

// reliefTest runs a controller for a cluster whose first member has four shards of 10 MiB. It applies only the entries
// that change the quarantine.
type reliefTest struct {
	balanceTest
	now int64
}

func newReliefTest(t *testing.T, names ...string) *reliefTest {
	s, apply := bootstrapped(t, 4, names...)
	r := &reliefTest{balanceTest: balanceTest{t: t, s: s, apply: apply, controller: NewController(0)}}
	r.report(10, 10, 10, 10)
	r.setMemory(100)
	return r
}

func (r *reliefTest) setMemory(mib int64) {
	for _, m := range r.s.Members() {
		r.loads.ReportResources(m.Number, Resources{MaxMemory: mib << 20, Vitals: slownode.Vitals{Millicores: 2000}})
	}
}

// run lets the given time pass while some members are slow, and then checks which one is quarantined.
func (r *reliefTest) run(millis int64, want topology.MemberNumber, slow ...topology.MemberNumber) {
	r.t.Helper()
	members := r.s.Members()
	for i, m := range members {
		var observations []slownode.Observation
		for rank := range min(slownode.Observers, len(members)-1) {
			if n := members[(i+rank+1)%len(members)].Number; slices.Contains(slow, n) {
				observations = append(observations, slownode.Observation{Member: n, Millis: 500})
			}
		}
		r.loads.ReportSpeeds(m.Number, 0, observations)
	}
	for end := r.now + millis; r.now < end; r.now += 500 {
		for _, a := range decideWithPlan(r.controller, r.s, View{Now: r.now, At: r.now, Loads: &r.loads}) {
			if p, ok := a.(Propose); ok && p.Entry.GetQuarantine() != nil {
				r.apply(p.Entry)
			}
		}
	}
	if err := r.s.Restore(r.s.Snapshot()); err != nil || r.s.quarantine.Member != want {
		r.t.Fatalf("at %d, member %d is quarantined, want %d (%v)", r.now, r.s.quarantine.Member, want, err)
	}
}

func TestRepeatedQuarantinesGrowLonger(t *testing.T) {
	r := newReliefTest(t, "a", "b", "c")
	for _, probation := range []int64{30_000, 60_000, 120_000} {
		r.run(slowTime, 0, 1)
		r.run(1000, 1, 1)
		r.run(probation, 1)
		r.run(slowGapTime+1000, 0)
	}
	r.now += quarantineMemory
	r.run(2*slowTime, 1, 1)
	r.controller.Rebalance(r.now) // That has no effect while the member is slow.
	r.run(2*minQuarantineTime, 1, 1)
	r.run(minQuarantineTime+2*slowGapTime, 0)
}

func TestObstaclesToQuarantine(t *testing.T) {
	for want, prepare := range map[Obstacle]func(*reliefTest){
		ObstacleNoRoom: func(r *reliefTest) { r.setMemory(44) },
		ObstacleOverloaded: func(r *reliefTest) {
			r.loads.ReportResources(1, Resources{Vitals: slownode.Vitals{UsedMillicores: 900}})
		},
		ObstacleFewNodes: func(r *reliefTest) { r.apply(NewLeaving(id("c"), 0)) },
		ObstaclePaused:   func(r *reliefTest) { r.s.paused = true },
	} {
		r := newReliefTest(t, "a", "b", "c")
		prepare(r)
		r.run(3*slowTime, 0, 1)
		if got := r.controller.SlowMembers(); len(got) != 1 || got[0].Obstacle != want {
			t.Errorf("the slow members are %+v, want the obstacle %v", got, want)
		}
	}
}

func TestOneQuarantineAtATime(t *testing.T) {
	r := newReliefTest(t, "a", "b", "c", "d", "e")
	r.run(6*slowTime, 1, 1, 2)
	if got := r.controller.SlowMembers(); len(got) != 2 || got[1].Obstacle != ObstacleOtherNode {
		t.Errorf("the slow members are %+v", got)
	}
}

func TestQuarantineEndsWhenMemberIsNeeded(t *testing.T) {
	r := newReliefTest(t, "a", "b", "c")
	r.run(2*slowTime, 2, 2)
	r.setMemory(42)
	r.run(2*slowTime, 0, 2)
	r.setMemory(100)
	r.run(2*slowTime, 2, 2)
	r.apply(NewLeaving(id("c"), 0))
	r.run(2*slowTime, 0, 2)
}

func TestQuarantineKeepsRequiredReplicas(t *testing.T) {
	for minReplicas, want := range []bool{true, false} {
		r := newReliefTest(t, "a", "b", "c")
		r.loads.ReportResources(2, Resources{MinReplicas: minReplicas})
		r.run(slowTime+2*handoffTime, 1, 1)
		if got := r.s.quarantine.Forced; got != want {
			t.Errorf("with min-replicas-to-write %d, forced is %t", minReplicas, got)
		}
	}
}
