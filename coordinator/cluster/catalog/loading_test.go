package catalog

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

func TestOnlyAdvancingLoadStopsTheWait(t *testing.T) {
	for name, c := range map[string]struct {
		bytes      func(now int64) int64
		lastReport int64
		waited     int64
	}{
		"advancing":  {func(now int64) int64 { return now }, 100_000, 0},
		"stuck":      {func(now int64) int64 { return min(now, 20_000) }, 100_000, 80_000},
		"crash loop": {func(now int64) int64 { return now % 11_000 }, 100_000, 90_000},
		"killed":     {func(now int64) int64 { return now }, 95_000, 5000},
	} {
		v, m := View{Loads: &Loads{}, Now: 100_000}, &Member{}
		for now := int64(0); now <= c.lastReport; now += 1000 {
			v.Loads.ReportLoading(m, LoadProgress{Bytes: c.bytes(now)}, now)
		}
		v.Loads.expireLoading(v.Now)
		if got := v.waitedFor(m, 0); got != c.waited {
			t.Errorf("%s: waited %d ms, want %d", name, got, c.waited)
		}
	}
}

// A replica that has not lost power makes both a rollback and a loss unnecessary, however long it loads.
func TestPrimaryWithoutTailWaitsForLoadingReplica(t *testing.T) {
	for hasPoint, want := range map[bool]string{true: "awaiting_load b", false: "lost_tail b"} {
		s, _ := withRecoveryPoint(t, "")
		if !hasPoint {
			s.voidRecoveryPoint()
		}
		l := newSilentLeader(t, s)
		for l.view.Loads = new(Loads); l.view.Now < 3*maxHold; l.view.Now += 1000 {
			l.view.Loads.ReportLoading(s.ByID(id("b")), LoadProgress{Bytes: l.view.Now}, l.view.Now)
			l.expect(joinOfA(s, topology.StoreLostTail), want)
		}
		l.expect(joinOfB(topology.StoreIntact), "pass")
	}
}

func TestRepeatedLoadIsShown(t *testing.T) {
	s, _, l := withAllDown(t)
	var loads Loads
	loads.ReportLoading(s.ByID(id("b")), LoadProgress{Bytes: 100}, 0)
	loads.ReportLoading(s.ByID(id("b")), LoadProgress{Bytes: 10}, 2*maxLoadPause)
	if waits := l.waiting.Waits(s, &loads, 2*maxLoadPause); len(waits) != 1 || waits[0].Loaded.Bytes != 10 {
		t.Errorf("got %+v", waits)
	}
}
