package coordinator

import (
	"runtime"
	"slices"
	"time"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
)

// Tick makes every shard do some of its background work, and those that have more go on in turns for up to budget. Each
// turn takes about 100 µs, and clients get in between. A shard that is busy at first gets a message, too.
func (n *Node) Tick(now int64, budget time.Duration) {
	end, more := time.Now().Add(budget), false
	step := shard.Func(func(e *engine.Engine) { more = e.Tick(now) })
	// done makes a shard do a turn if it is free, and tells whether it has done all.
	tryTick := func(h *shard.Handle) (free, all bool) {
		if !h.Mailbox.TryLock() {
			return false, false
		}
		defer h.Mailbox.Unlock()
		return true, !h.Mailbox.Invoke(step) || !more
	}
	keys, behind := int64(0), []*shard.Handle(nil)
	for _, h := range n.Env.Shards {
		free, all := tryTick(h)
		if !free {
			h.Send(shard.Func(func(e *engine.Engine) { e.Tick(now) }))
		}
		if keys += h.Engine.Keys.Load(); !all {
			behind = append(behind, h)
		}
	}
	for len(behind) > 0 && time.Now().Before(end) {
		worked := false
		behind = slices.DeleteFunc(behind, func(h *shard.Handle) bool {
			free, all := tryTick(h)
			worked = worked || free
			return all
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

// busyPause is how long Tick waits when all shards are busy that may have more to do.
const busyRetryDelay = time.Millisecond
