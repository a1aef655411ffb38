package shard

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
)

// AttachCoordinators makes the shard send its saga responses to c. It blocks, and must precede the first task.
func (h *Handle) AttachCoordinators(c engine.Coordinators) {
	h.call(func(e *engine.Engine) { e.SetCoordinators(h.Index, c) })
}

// EnableLog makes the shard append its changes to the node's log. It blocks.
func (h *Handle) EnableLog() { h.call((*engine.Engine).EnableLog) }

// HasUnloggedSagas reports whether any active saga began on the shard before EnableLog. It blocks.
func (h *Handle) HasUnloggedSagas() (found bool) {
	h.call(func(e *engine.Engine) { found = e.HasUnloggedSagas() })
	return found
}

// SetConfig replaces the shard's configuration.
func (h *Handle) SetConfig(cfg *engine.Config) {
	h.runOrSend(func(e *engine.Engine) { e.SetConfig(cfg) })
}

// SetActiveExpiry turns the background removal of expired keys on or off.
func (h *Handle) SetActiveExpiry(on bool) {
	h.runOrSend(func(e *engine.Engine) { e.KS.ActiveExpiryOff = !on })
}

// SyncPause tells the shard whether clients are paused, because keys do not expire during a pause. paused is called on
// the shard, so that concurrent calls leave the latest state in effect, whatever their order.
func (h *Handle) SyncPause(paused func() bool) {
	h.runOrSend(func(e *engine.Engine) { e.KS.Paused = paused() })
}

// SyncBroadcastTracking makes the shard apply the current value of engine.Tracking.Broadcast, and then calls done on
// the shard.
func (h *Handle) SyncBroadcastTracking(done func()) {
	h.runOrSend(func(e *engine.Engine) {
		e.UpdateBroadcastTracking()
		done()
	})
}

// ResetCounters sets the shard's counters to zero. resets is the result of engine.NodeCounters.Reset.
func (h *Handle) ResetCounters(resets uint64) {
	h.runOrSend(func(e *engine.Engine) { e.ResetCounters(resets) })
}

// AfterLock calls f on the shard once the sagas that hold or await the lock on a key have ended, or RejectWaiters has
// been called. It retains name.
func (h *Handle) AfterLock(db int, name []byte, f func()) {
	h.runOrSend(func(e *engine.Engine) { e.AfterLock(locks.KeyOf(db, name), f) })
}

// RejectWaiters rejects the commands that are waiting for key locks.
func (h *Handle) RejectWaiters() { h.runOrSend((*engine.Engine).RejectWaiters) }

// TryTick runs one step of background work on the calling goroutine, unless the shard is busy. hasMore reports whether
// work remains, and is false if the step did not run or panicked. now is in Unix milliseconds.
func (h *Handle) TryTick(now int64) (ran, hasMore bool) {
	if !h.TryLock() {
		return false, false
	}
	if !h.engine.TickIfDormant(now) {
		hasMore = h.invokeTick(now)
	}
	h.Unlock()
	return true, hasMore
}

// invokeTick runs one step of background work. The caller must hold the mailbox lock.
func (h *Handle) invokeTick(now int64) (hasMore bool) {
	if h.mailbox.Invoke(operation(func(e *engine.Engine) { hasMore = h.tick(e, now) })) && !hasMore {
		h.engine.CheckDormant(now)
	}
	return hasMore
}

// SendTick posts one step of background work to the shard. If an earlier step is still in the mailbox, SendTick only
// updates its time, so that a shard that has stalled does not receive a burst of ticks.
func (h *Handle) SendTick(now int64) {
	if h.queuedTick.Swap(&now) == nil {
		h.send(func(e *engine.Engine) { h.tick(e, *h.queuedTick.Swap(nil)) })
	}
}

func (h *Handle) tick(e *engine.Engine, now int64) (hasMore bool) {
	hasMore = e.Tick(now)
	h.vacant.Store(e.Vacant())
	return hasMore
}

// Vacant reports whether the shard is served by another node, and had no data or work here at its last tick. It needs
// no lock.
func (h *Handle) Vacant() bool { return h.vacant.Load() && h.RemotePrimary() != 0 }

// Ping posts a message that does nothing but call done on the shard. When that happens, the shard has processed all
// messages that were sent before.
func (h *Handle) Ping(done func()) { h.send(func(*engine.Engine) { done() }) }

// Reload replaces the shard's data with an equal copy, for DEBUG RELOAD. rebuild is called on the shard. It must not
// change or keep its argument, and returns either a copy, which the shard then owns, or nil. The shard keeps its data
// if it is closed, is being scanned or has any saga locks.
func (h *Handle) Reload(rebuild func(*keyspace.Keyspace) *keyspace.Keyspace) {
	h.runOrSend(func(e *engine.Engine) {
		if ks := rebuild(e.KS); ks != nil && !e.Reload(ks) {
			ks.Close()
		}
	})
}
