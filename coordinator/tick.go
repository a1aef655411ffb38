package coordinator

import (
	"runtime"
	"slices"
	"time"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
)

// Tick gives every shard one step of background work. Shards that have more to do then take turns until budget is used
// up. Each step takes about 100 µs, and clients can run between steps. A shard that is busy on the first pass is also
// sent a tick message.
func (n *Node) Tick(now int64, budget time.Duration) {
	end, hasMore := time.Now().Add(budget), false
	step := shard.Func(func(e *engine.Engine) { hasMore = e.Tick(now) })
	// tryTick runs one step on a shard if its mailbox is free, and reports whether the shard has finished its work.
	tryTick := func(h *shard.Handle) (free, finished bool) {
		hasMore = false // A step that panics counts as finished.
		free = h.TryRun(step)
		return free, free && !hasMore
	}
	keys, unfinished := int64(0), []*shard.Handle(nil)
	for _, h := range n.Env.Shards {
		free, finished := tryTick(h)
		if !free {
			h.Send(shard.Func(func(e *engine.Engine) { e.Tick(now) }))
		}
		if keys += h.Stats().Keys.Load(); !finished {
			unfinished = append(unfinished, h)
		}
	}
	for len(unfinished) > 0 && time.Now().Before(end) {
		worked := false
		unfinished = slices.DeleteFunc(unfinished, func(h *shard.Handle) bool {
			free, finished := tryTick(h)
			worked = worked || free
			return finished
		})
		if worked {
			runtime.Gosched()
		} else {
			time.Sleep(busyRetryDelay)
		}
	}
	n.Env.Cold.Store(keys >= n.coldKeys)
	data.Reclaim()
}

// busyRetryDelay is how long Tick sleeps when all shards with remaining work are busy.
const busyRetryDelay = time.Millisecond
