package shardtable

import (
	"runtime"
	"strconv"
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

// DBSIZE falls back to a transaction if the key counts of any node keep changing, so ticks must not count as changes.
func TestTicksLeaveKeyCountsUnchanged(t *testing.T) {
	f := newTopologyFixture(t, localAssignment)
	counts := func() engine.KeyCounts {
		for {
			f.onShard(func(*engine.Engine) {}) // waits for earlier messages
			if counts, ok := f.table.Keys.Snapshot(); ok {
				return counts
			}
		}
	}
	f.run("SET", "key", "value", "PX", "1000")
	before := counts()
	f.table.Tick(enginetest.StartTime+100, 0)
	if counts() != before || before.Keys[0] != 1 {
		t.Errorf("a tick changed the counts from %+v to %+v", before, counts())
	}
	f.table.Tick(enginetest.StartTime+2000, 0)
	if after := counts(); after.Keys[0] != 0 || after.Changes == before.Changes {
		t.Errorf("an expiry changed the counts from %+v to %+v", before, after)
	}
}

// TestDormantShardWakes verifies that a command, and a key that can expire, each get the shard its next tick.
func TestDormantShardWakes(t *testing.T) {
	f, now := newTopologyFixture(t, localAssignment), int64(enginetest.StartTime)
	h := f.table.Get(0)
	keysAfterTick := func() int64 {
		now += 100
		for ran := false; !ran; runtime.Gosched() {
			ran, _ = h.TryTick(now)
		}
		return h.Stats().Keys.Load()
	}
	keysAfterTick()
	h.Stats().Keys.Store(-1) // A full tick would correct this.
	if keysAfterTick() != -1 {
		t.Error("an unused shard got a full tick")
	}
	f.run("SET", "key", "value", "PXAT", strconv.FormatInt(now+150, 10))
	if first, second := keysAfterTick(), keysAfterTick(); first != 1 || second != 0 {
		t.Errorf("the shard reports %d and then %d keys, want 1 and then 0", first, second)
	}
}
