package shardtable

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
)

func TestVacantShardsAreRarelyTicked(t *testing.T) {
	f, now := newTopologyFixture(t, localAssignment), int64(enginetest.StartTime)
	// expectSteps calls Tick vacantTicks times, and counts the calls that advance the shard's time.
	expectSteps := func(situation string, want int) {
		t.Helper()
		steps := 0
		for range vacantTicks {
			now += 100
			f.table.Tick(now, 0)
			f.onShard(func(e *engine.Engine) {
				if e.KS.Now() == now {
					steps++
				}
			})
		}
		if want >= 0 && steps != want {
			t.Errorf("%s got %d steps, want %d", situation, steps, want)
		}
	}
	const anyNumber = -1
	f.put()
	expectSteps("a local shard", vacantTicks)
	f.assign(topology.Assignment{Primary: 2, Epoch: 6})
	expectSteps("a shard that is being freed", anyNumber)
	expectSteps("a vacant shard", 1)
	f.assign(topology.Assignment{Primary: 2, Epoch: 6, MoveTarget: 1})
	expectSteps("an arriving shard", vacantTicks)
}
