package shardtable

import (
	"runtime"
	"slices"
	"time"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data"
)

// Tick gives every shard one step of background work. Shards that have more to do then take turns until budget is used
// up. Each step takes about 100 µs, and clients can run between steps. A shard that is busy on the first pass is also
// sent a tick message.
func (tb *Table) Tick(now int64, budget time.Duration) {
	end := time.Now().Add(budget)
	keys, unfinished := int64(0), []*shard.Handle(nil)
	topo, tick := tb.Topology.Load(), tb.ticks.Add(1)
	for i, h := range tb.All() {
		h.SampleBusy()
		arriving := i >= topo.Shards() || topo.Assignments[i].MoveTarget == topo.Self
		if h.Vacant() && !arriving && (tick+int64(i))%vacantTicks != 0 {
			continue
		}
		ran, hasMore := h.TryTick(now)
		if !ran {
			h.SendTick(now)
		}
		if keys += h.Stats().Keys.Load(); !ran || hasMore {
			unfinished = append(unfinished, h)
		}
	}
	for len(unfinished) > 0 && time.Now().Before(end) {
		worked := false
		unfinished = slices.DeleteFunc(unfinished, func(h *shard.Handle) bool {
			ran, hasMore := h.TryTick(now)
			worked = worked || ran
			return ran && !hasMore
		})
		if worked {
			runtime.Gosched()
		} else {
			time.Sleep(busyRetryDelay)
		}
	}
	for _, h := range tb.All() {
		if h.RefreshSplitPoints(now) {
			break // One measurement per tick spreads out the pauses.
		}
	}
	tb.ShouldPrefetch.Store(keys >= int64(tb.opts.ColdKeys))
	tb.Search.Tick()
	data.Reclaim()
}

// vacantTicks is the number of ticks after which a vacant shard gets a step. In a large cluster, almost all shards are
// vacant. They still get a few steps, so that their clocks follow the node's, and so that data is accounted for
// however it arrives.
const vacantTicks = 10

// busyRetryDelay is how long Tick sleeps when all shards with remaining work are busy.
const busyRetryDelay = time.Millisecond
